// The RBD images of all known VMs, by storage, for the probes. Reading all VMs takes milliseconds, so it is done rarely:
// an image that the index lacks merely counts as affected by any problem of its storage.

import { append } from '../../model/primitives/multimap.ts';
import { rbdDisks } from '../../model/vm/vm.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';

const freshForMs = 10_000;

export function imageIndex(catalog: Pick<StorageCatalog, 'vms'>, clock: Clock) {
  let images = new Map<string, string[]>();
  let readAtMs = Number.NEGATIVE_INFINITY;

  function read(): void {
    readAtMs = clock.now();
    images = new Map();
    for (const { spec, lifecycle } of catalog.vms()) {
      // A base image of the library that is missing is filled again at its next use.
      if (lifecycle !== 'ready' || spec.libraryImage !== undefined) continue;
      for (const { storage, image } of rbdDisks(spec.disks ?? [])) {
        append(images, storage, image);
      }
    }
  }

  return (storage: string): readonly string[] => {
    if (clock.now() - readAtMs >= freshForMs) read();
    return images.get(storage) ?? [];
  };
}
