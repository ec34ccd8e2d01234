// A device keeps the files of each former store in a folder of their own, where no writer, sweeper or scrub looks. The replicas
// in such a folder are *found replicas*. See docs/internals/protocols/found-replicas.md.

import type { ComponentId, StoreId } from '../../model/ids.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { componentPaths } from '../component/layout.ts';

export const foundFolder = 'found';
/** Exists in the folder of a store if a writer has seen that store with later writes. */
export const outdatedFile = 'outdated';

export const folderOf = (store: StoreId): string => `${foundFolder}/${store}/`;

/** The folder of a former store, for code that expects the root of a device. */
export function formerStoreOn(disk: LocalDisk, store: StoreId): LocalDisk {
  const folder = folderOf(store);
  const { crc32, blockCrcs, strongHash, incarnation, suspects, settled } = disk;
  return {
    ...{ crc32, blockCrcs, strongHash, incarnation, suspects, settled },
    open: (name, options) => disk.open(folder + name, options),
    list: async (name) => (await disk.list(folder + name)).map((one) => one.slice(folder.length)),
    remove: (name) => disk.remove(folder + name),
    rename: (from, to) => disk.rename(folder + from, folder + to),
    allocation: (name, isWanted) => disk.allocation(folder + name, isWanted),
    space: () => disk.space(),
    completedWrites: () => disk.completedWrites(),
    encryption: () => disk.encryption(),
    share: () => disk.share(),
  };
}

/** Moves those files of a component that are still in the folder `from`, so it can be repeated after a crash. */
export async function moveComponent(
  disk: LocalDisk,
  id: ComponentId,
  { from = '', to = '' }: { readonly from?: string; readonly to?: string },
): Promise<void> {
  const names = await disk.list(`${from}components`);
  for (const path of componentPaths(id))
    if (names.includes(from + path)) await disk.rename(from + path, to + path);
}
