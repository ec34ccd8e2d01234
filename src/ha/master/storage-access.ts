// Accessibility of VMs with disks on Ceph, as the master sees it. It does not follow from the hosts that are reached:
// each host probes the storages and announces the result. A VM is accessible if some target can use all its images;
// placement then chooses among those targets.

import type { VmId } from '../../model/ids.ts';
import {
  type ImagesByStorage,
  noAccessText,
  type StorageStates,
} from '../../model/storage-problem.ts';
import type { Accessibility } from '../../storage/api/storage.ts';
import type { Target } from '../placement/placement.ts';

export class StorageAccessView {
  readonly #targets: () => readonly Target[];
  readonly #imagesOf: (vm: VmId) => ImagesByStorage | undefined;
  /** A host repeats its states in each list of its VMs. */
  readonly #texts = new WeakMap<StorageStates, string>();
  #fingerprint = '';

  constructor(
    targets: () => readonly Target[],
    imagesOf: (vm: VmId) => ImagesByStorage | undefined,
  ) {
    this.#targets = targets;
    this.#imagesOf = imagesOf;
  }

  /** Narrows the accessibility of the VMs' objects by that of their images. */
  narrow(objects: ReadonlyMap<VmId, Accessibility>): ReadonlyMap<VmId, Accessibility> {
    let narrowed: Map<VmId, Accessibility> | undefined;
    for (const [vm, { accessible }] of objects) {
      const images = accessible ? this.#imagesOf(vm) : undefined;
      const text = images === undefined ? null : noAccessText(images, this.#targets());
      if (text === null) continue;
      narrowed ??= new Map(objects);
      narrowed.set(vm, { accessible: false, object: null, hosts: [], text });
    }
    return narrowed ?? objects;
  }

  /** Whether the targets announce something else than at the last call. */
  hasChanged(): boolean {
    let fingerprint = '';
    for (const { host, offer } of this.#targets()) {
      const states = offer?.storages;
      if (states === undefined) continue;
      fingerprint += host + this.#texts.getOrInsertComputed(states, () => JSON.stringify(states));
    }
    const hasChanged = fingerprint !== this.#fingerprint;
    this.#fingerprint = fingerprint;
    return hasChanged;
  }
}
