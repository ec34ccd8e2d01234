// The files on this host's devices that belong to items of the recycle bin, as bin/space.ts has last measured them. Their
// space counts as free.

import { type ComponentId, componentId, type StoreId } from '../../model/ids.ts';
import { sum } from '../../model/primitives/totals.ts';
import { type LocalDisk } from '../../ports/disk.ts';

type Sizes = ReadonlyMap<ComponentId, number>;

const none: Sizes = new Map();

/** Null unless the file holds the data of a component. */
export function componentOfData(file: string): ComponentId | null {
  const [, name] = /^components\/(.+)\.data$/.exec(file) ?? [];
  return name === undefined ? null : componentId(name);
}

export class BinFiles {
  readonly #devices = new Map<StoreId | null, { readonly sizes: Sizes; readonly bytes: number }>();

  on(store: StoreId): Sizes {
    return this.#devices.get(store)?.sizes ?? none;
  }

  bytesOn(store: StoreId | null): number {
    return this.#devices.get(store)?.bytes ?? 0;
  }

  /** The files of the device's components and its space, as they would be with an empty bin. */
  async allocation(store: StoreId, disk: LocalDisk, isWanted?: (file: string) => boolean) {
    const { files: all, mountPoint } = await disk.allocation('components', isWanted);
    const { totalBytes, freeBytes } = disk.space();
    const files = new Map(all);
    let binBytes = 0;
    for (const [file, bytes] of all) {
      const id = componentOfData(file);
      if (id === null || !this.on(store).has(id)) continue;
      binBytes += bytes;
      files.delete(file);
    }
    return { files, mountPoint, totalBytes, freeBytes: freeBytes + binBytes };
  }

  isEmpty(): boolean {
    return this.#devices.size === 0;
  }

  set(store: StoreId, sizes: Sizes): void {
    if (sizes.size === 0) this.#devices.delete(store);
    else this.#devices.set(store, { sizes, bytes: sum([...sizes.values()]) });
  }

  keepOnly(stores: readonly (StoreId | null)[]): void {
    for (const store of this.#devices.keys())
      if (!stores.includes(store)) this.#devices.delete(store);
  }
}
