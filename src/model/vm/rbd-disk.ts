// A disk that is an RBD image in a named storage. QEMU opens it itself. See docs/internals/protocols/ceph.md.

import type { VmId } from '../ids.ts';
import type { DiskSettings } from './disk-settings.ts';

export interface RbdDisk extends DiskSettings {
  readonly name: string;
  /** The name of the storage, whose definition is a cluster setting. */
  readonly storage: string;
  /** The name of the image in the storage's pool. */
  readonly image: string;
  readonly sizeBytes: number;
  /** The image existed before the VM, and is not removed with it. */
  readonly adopted?: true;
  /** The image is an RBD clone, and had this many ancestors when it was created. */
  readonly linkDepth?: number;
  /** The image has the content of a library image, and is the parent of the disks that are made from it. */
  readonly isBase?: true;
  /** Only the VM's snapshots have it. */
  readonly media?: 'removed';
}

/** The name of an image that Holdfast creates. */
export function imageNameOf(vm: VmId, disk: string): string {
  return `holdfast-${vm}-${disk}`;
}
