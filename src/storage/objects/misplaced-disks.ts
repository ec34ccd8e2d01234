// Finds the disks whose replicas would be better elsewhere, for the warnings of the status.

import type { HostId, StoreId, VmId } from '../../model/ids.ts';
import { components, type DiskRecord, type NamespaceRecord } from '../../model/record.ts';
import { flatMapOf, type Work } from '../../ports/slices.ts';
import type { MisplacedDisk } from '../api/inventory.ts';
import { fullnessOf } from '../devices/fullness.ts';
import type { Directory } from '../directory/directory.ts';
import { devicesAt, isLastChoice, type PlacementHost, shapeOf } from '../placement/offers.ts';
import { hasSpace } from '../placement/placement.ts';
import type { HostViews } from './host-views.ts';

export function* misplacedDisks(
  { directory, hostViews }: { readonly directory: Directory; readonly hostViews: HostViews },
  vm?: VmId,
): Work<MisplacedDisk[]> {
  const relief = reliefOf(hostViews.placementHosts());
  const ofVm = (namespace: NamespaceRecord | null): MisplacedDisk[] =>
    (namespace?.disks ?? []).flatMap((object) => {
      const record = directory.disk(object);
      if (record === null || namespace?.lifecycle !== 'ready') return [];
      const onSystemDriveOf = systemDrivesOf(record, relief);
      if (onSystemDriveOf.length === 0) return [];
      return { vm: record.vm, owner: namespace.name, name: record.name, onSystemDriveOf };
    });
  const vms = vm === undefined ? directory.vmIds() : [vm];
  const disks = yield* flatMapOf(vms, (id) => ofVm(directory.namespace(id)));
  return disks.sort((a, b) => (`${a.owner}/${a.name}` < `${b.owner}/${b.name}` ? -1 : 1));
}

/** Keyed by each system drive that is in use: its host, with only the data devices that could relieve it. */
function reliefOf(hosts: readonly PlacementHost[]): ReadonlyMap<StoreId, PlacementHost> {
  const relief = new Map<StoreId, PlacementHost>();
  for (const host of hosts) {
    if (!devicesAt(host).some((device) => isLastChoice(host, device))) continue;
    const devices = devicesAt(host).filter(
      ({ store, isAvoided, freeBytes, totalBytes = 0 }) =>
        store !== host.store && !isAvoided && fullnessOf({ freeBytes, totalBytes }) === 'ok',
    );
    relief.set(host.store, { ...host, devices });
  }
  return relief;
}

function systemDrivesOf(record: DiskRecord, relief: ReadonlyMap<StoreId, PlacementHost>): HostId[] {
  const hosts = components(record.blueprint).flatMap(({ store, sizeBytes }) => {
    const host = relief.get(store);
    const shape = { ...shapeOf(record), isCopy: false, stripes: 1 };
    return host !== undefined && hasSpace(host, shape, sizeBytes) ? host.host : [];
  });
  return [...new Set(hosts)];
}
