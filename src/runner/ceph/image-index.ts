// The RBD images of all known VMs, by storage, for the probes. Reading all VMs takes milliseconds, so it is done rarely:
// an image that the index lacks merely counts as affected by any problem of its storage.

import { append } from '../../model/primitives/multimap.ts';
import { rbdDisks } from '../../model/vm/vm.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';

const freshForMs = 10_000;

export class ImageIndex {
  readonly #catalog: Pick<StorageCatalog, 'vms'>;
  readonly #clock: Clock;
  #images = new Map<string, string[]>();
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(catalog: Pick<StorageCatalog, 'vms'>, clock: Clock) {
    this.#catalog = catalog;
    this.#clock = clock;
  }

  of(storage: string): readonly string[] {
    if (this.#clock.now() - this.#readAtMs >= freshForMs) this.#read();
    return this.#images.get(storage) ?? [];
  }

  #read(): void {
    this.#readAtMs = this.#clock.now();
    this.#images = new Map();
    for (const { spec, lifecycle } of this.#catalog.vms()) {
      // A base image of the library that is missing is filled again at its next use.
      if (lifecycle !== 'ready' || spec.libraryImage !== undefined) continue;
      for (const { storage, image } of rbdDisks(spec.disks ?? [])) {
        append(this.#images, storage, image);
      }
    }
  }
}
