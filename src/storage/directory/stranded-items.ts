// An object in the recycle bin is stranded while its voters, or those of its VM, lack a majority. It can then neither move nor
// be purged, so drains, evacuations and the removal of a device leave it behind.

import { layoutComponents } from '../../model/disk-copies.ts';
import type { StoreId } from '../../model/ids.ts';
import { type DiskRecord, isQuorum, type NamespaceRecord } from '../../model/record.ts';
import { isInBin, storedDisks } from '../../model/storage/kept-spares.ts';
import type { StoreReachable } from './accessibility.ts';
import type { Directory } from './directory.ts';

export function isStranded(
  directory: Directory,
  record: NamespaceRecord | DiskRecord,
  reachable: StoreReachable,
): boolean {
  const vm = directory.namespace(record.vm);
  if (vm === null || !isInBin(vm, record.id)) return false;
  return ![vm, record].every((one) => isQuorum(one, ({ host, store }) => reachable(host, store)));
}

/** How many components of stranded disks the store has. */
export function strandedOn(directory: Directory, id: StoreId, reachable: StoreReachable): number {
  return directory
    .namespaces()
    .flatMap((vm) =>
      storedDisks(vm)
        .filter((disk) => isInBin(vm, disk))
        .flatMap((disk) => directory.disk(disk) ?? []),
    )
    .filter((record) => isStranded(directory, record, reachable))
    .flatMap(layoutComponents)
    .filter(({ store }) => store === id).length;
}
