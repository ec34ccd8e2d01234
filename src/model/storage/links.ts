// Linked disks: RBD clones, which share the data of a snapshot of another image until they overwrite it. See
// docs/internals/protocols/ceph.md.

import { HoldfastError } from '../errors.ts';
import type { RbdDisk } from '../vm/rbd-disk.ts';
import { type DiskSpec, isRbdDisk, rbdDisks, type VmSpec } from '../vm/vm.ts';

/** A read of a linked disk may have to ask each of its ancestors in turn. */
export const maxLinkDepth = 8;

/** Each clone of an image's present state keeps an RBD snapshot in that image. Whoever opens the image or a clone reads all of
 * them from one OSD, as does each VM in a failover. The kernel's client cannot open an image that has more than 510. */
export const maxParentSnapshots = 250;

/** The RBD snapshot of a library image's base image. */
export const baseSnapshot = 'base';

/** The RBD snapshot that a new disk is linked to. */
export interface LinkParent extends Pick<RbdDisk, 'storage' | 'image' | 'sizeBytes' | 'linkDepth'> {
  readonly snapshot: string;
}

/** Keyed by the name of the new disk. */
export type LinkParents = Readonly<Record<string, LinkParent>>;

/** The disks that a copy wants to link to: those in this storage, or in any if it is absent. */
export interface LinkRequest {
  readonly storage?: string | undefined;
}

export function parentAt(disk: RbdDisk, snapshot: string): LinkParent {
  const { storage, image, sizeBytes, linkDepth = 0 } = disk;
  return { storage, image, sizeBytes, linkDepth, snapshot };
}

/** The disks on Ceph whose copies stay in their storage. */
export function askedParents(spec: VmSpec, request: LinkRequest | undefined): RbdDisk[] {
  if (request === undefined) return [];
  return rbdDisks(spec.disks).filter(({ storage }) => storage === (request.storage ?? storage));
}

/** Null: other disks can be linked to this one. A child would keep the owner of an adopted image from deleting it. */
export function whyNoParent({ adopted, linkDepth = 0 }: RbdDisk): string | null {
  if (adopted === true) return 'its source is an adopted image';
  return linkDepth < maxLinkDepth ? null : `its source ends a chain of ${maxLinkDepth} links`;
}

export function parentDisks(spec: VmSpec, request: LinkRequest | undefined): RbdDisk[] {
  return askedParents(spec, request).filter((disk) => whyNoParent(disk) === null);
}

/** The definition of a new disk that is created as a child of `parent`. */
export function linkedTo(disk: DiskSpec, parent: LinkParent | undefined): DiskSpec {
  if (parent === undefined) return disk;
  if (isRbdDisk(disk) && disk.storage === parent.storage)
    return { ...disk, linkDepth: (parent.linkDepth ?? 0) + 1 };
  const text = `${disk.name} cannot be linked: it is no longer meant for storage ${parent.storage}`;
  throw new HoldfastError('conflict', text, { hint: 'Run the command again.' });
}

export function withoutLink(spec: VmSpec, image: string): VmSpec {
  const disks = spec.disks.map((disk) => {
    if (!isRbdDisk(disk) || disk.image !== image) return disk;
    const { linkDepth: _, ...flat } = disk;
    return flat;
  });
  return { ...spec, disks };
}
