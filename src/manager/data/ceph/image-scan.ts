// Finds the VMs that the images of a pool describe, and which of their disks still belong to them.

import { asHoldfastError, ifError, isError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import {
  type ImageMetadata,
  keysOf,
  ownerOf,
  ownerText,
} from '../../../model/storage/image-metadata.ts';
import { type DiskSpec, isPathDisk, isRbdDisk } from '../../../model/vm/vm.ts';
import { ownMetadata } from '../../../runner/ceph/image-ownership.ts';
import type { CephPools } from '../../../runner/ceph-pools.ts';
import type { StorageRecoveryReply } from '../../../schema/storage/ceph.ts';
import { type DefinitionCopy, parseCopy } from './definition-copy.ts';

export const parallelCalls = 8;

export interface ImagePlace {
  readonly storage: string;
  readonly image: string;
}

export interface OwnedImage extends ImagePlace {
  /** The greatest claim at the time of the scan. */
  readonly claim: string | undefined;
  readonly isAdopted: boolean;
  readonly linkDepth?: number;
}

export type ScannedDisk = { readonly name: string } & (OwnedImage | { readonly problem: string });

export interface ScannedVm {
  readonly formerId: string;
  readonly copy: DefinitionCopy;
}

export class ImageScan {
  readonly skipped: StorageRecoveryReply['skipped'][number][] = [];
  readonly #cephPools: CephPools;
  readonly #exists: (vm: VmId) => boolean;
  readonly #images = new Map<string, ImageMetadata>();
  /** The newest copy of each VM, by its id; a string says why it is unusable. */
  readonly #copies = new Map<string, { revision: number; copy: DefinitionCopy | string }>();

  /** `exists`: whether this cluster has the VM. */
  constructor(cephPools: CephPools, exists: (vm: VmId) => boolean) {
    this.#cephPools = cephPools;
    this.#exists = exists;
  }

  /** Rejects if the pool cannot be listed. */
  async read(storage: string): Promise<ScannedVm[]> {
    const provider = this.#cephPools.provider(storage);
    await mapInPool(await provider.list(), parallelCalls, async (image) => {
      try {
        this.#add(image, await ownMetadata(provider, image));
      } catch (error) {
        if (isError(error, 'unknown-object')) return;
        this.skipped.push({ image, reason: asHoldfastError(error).message });
      }
    });
    const found = new Map<string, ScannedVm>();
    for (const [image, metadata] of this.#images) {
      const formerId = this.#ownerOf(metadata) ?? '';
      const copy = this.#copies.get(formerId)?.copy;
      if (typeof copy === 'object') found.set(formerId, { formerId, copy });
      else if (!this.#exists(formerId as VmId)) {
        const reason = copy ?? `it belongs to ${ownerText(metadata)}, and has no VM definition`;
        this.skipped.push({ image, reason });
      }
    }
    this.skipped.sort((a, b) => (a.image < b.image ? -1 : 1));
    const order = ({ copy, formerId }: ScannedVm): string => `${copy.spec.name} ${formerId}`;
    return [...found.values()].sort((a, b) => (order(a) < order(b) ? -1 : 1));
  }

  /** The storages may have had other names in the former cluster, so an image is looked for in each, in this order. It
   * counts only if its own metadata names the VM. Rejects if a storage does not answer. */
  async locate(formerId: string, disk: DiskSpec, names: readonly string[]): Promise<ScannedDisk> {
    const { name } = disk;
    if (isPathDisk(disk)) return { name, problem: 'it is at a path on shared storage' };
    if (!isRbdDisk(disk)) return { name, problem: "it was in the former cluster's built-in store" };
    const { image } = disk;
    if (typeof image !== 'string' || !/^[^\p{Cc}/@]{1,255}$/u.test(image)) {
      return { name, problem: 'the name of its image is invalid' };
    }
    let problem = `no storage of this cluster has its image ${image}`;
    for (const storage of names) {
      const read = ownMetadata(this.#cephPools.provider(storage), image);
      const metadata = await read.catch(ifError('unknown-object', null));
      if (metadata === null) continue;
      if (this.#ownerOf(metadata) === formerId) {
        const claim = ownerOf(metadata)?.key;
        const { linkDepth = 0 } = disk;
        const link = Number.isSafeInteger(linkDepth) && linkDepth > 0 && { linkDepth };
        return { name, storage, image, claim, isAdopted: disk.adopted !== undefined, ...link };
      }
      problem = `image ${image} of storage ${storage} does not belong to it`;
    }
    return { name, problem };
  }

  #add(image: string, metadata: ImageMetadata): void {
    if (ownerOf(metadata) === undefined) return;
    this.#images.set(image, metadata);
    for (const { key, vm, number: revision } of keysOf(metadata, 'vm')) {
      const known = this.#copies.get(vm);
      if (known !== undefined && known.revision > revision) continue;
      const copy = parseCopy(metadata[key] ?? '');
      if (known?.revision === revision && typeof copy === 'string') continue;
      this.#copies.set(vm, { revision, copy });
    }
  }

  /** A claim without a definition is what an interrupted recovery leaves, and does not hide the one before it. */
  #ownerOf(metadata: ImageMetadata): string | undefined {
    const isKnown = (vm: string): boolean => this.#copies.has(vm) || this.#exists(vm as VmId);
    return keysOf(metadata, 'owner').find(({ vm }) => isKnown(vm))?.vm;
  }
}
