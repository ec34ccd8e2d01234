// Finds the disks that lie on a system drive, or that are too large for their devices, for the warnings of the status.

import type { HostId, StoreId, VmId } from '../../model/ids.ts';
import { recordName } from '../../model/names.ts';
import { type DiskRecord, type NamespaceRecord, settledMirrors } from '../../model/record.ts';
import { objectDisks, specOf } from '../../model/vm/vm.ts';
import { flatMapOf, type Work } from '../../ports/slices.ts';
import type { MisplacedDisk } from '../api/inventory.ts';
import { isSupported } from '../directory/needs.ts';
import {
  devicesAt,
  isLastChoice,
  isNearlyFull,
  type PlacementHost,
  shapeOf,
} from '../placement/offers.ts';
import { hasGoodSpace } from '../placement/placement.ts';
import { bestLayout, fillableOf, guestDiskOf, hostsForRefit, isGain } from '../placement/refit.ts';
import type { ObjectParts } from './parts.ts';

type Parts = Pick<ObjectParts, 'directory' | 'hostViews'>;

export function* misplacedDisks(parts: Parts, vm?: VmId): Work<MisplacedDisk[]> {
  const { directory, hostViews } = parts;
  const hosts = hostViews.reportedHosts();
  const relief = reliefOf(hostViews.placementHosts());
  const ofVm = (namespace: NamespaceRecord | null): MisplacedDisk[] =>
    (namespace?.disks ?? []).flatMap((object) => {
      const record = directory.disk(object);
      if (record === null || namespace?.lifecycle !== 'ready' || !isSupported(record)) return [];
      const onSystemDriveOf = systemDrivesOf(record, relief);
      const tooLarge = excessOf(parts, record, namespace, hosts);
      if (onSystemDriveOf.length === 0 && tooLarge === undefined) return [];
      const names = { vm: record.vm, owner: recordName(namespace.name), name: record.name };
      return { ...names, onSystemDriveOf, ...(tooLarge && { tooLarge }) };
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
      (device) => device.store !== host.store && !device.isAvoided && !isNearlyFull(device),
    );
    relief.set(host.store, { ...host, devices });
  }
  return relief;
}

function systemDrivesOf(record: DiskRecord, relief: ReadonlyMap<StoreId, PlacementHost>): HostId[] {
  return settledMirrors(record.blueprint).flatMap(({ stripes }) => {
    const [host] = stripes.flatMap(({ store }) => relief.get(store) ?? []);
    if (host === undefined) return [];
    const shape = { ...shapeOf(record), isCopy: false, stripes: stripes.length };
    return hasGoodSpace(host, shape, record.sizeBytes) ? host.host : [];
  });
}

/** Judges the layout that the disk is about to get, if it is being restriped or repair has a better one. */
function excessOf(
  { hostViews }: Parts,
  record: DiskRecord,
  vm: NamespaceRecord,
  hosts: readonly PlacementHost[],
): MisplacedDisk['tooLarge'] {
  const { blueprint, next = blueprint } = record;
  const presentBytes = fillableOf(next, hostViews.spaceOf);
  const disk = presentBytes < record.sizeBytes ? guestDiskOf(record, vm) : null;
  if (disk === null) return undefined;
  // A layer is larger than its disk, and so is the base after a revert to a smaller size.
  const { sizeBytes } =
    objectDisks(specOf(vm).disks ?? []).find(({ name }) => name === disk) ?? record;
  if (presentBytes >= sizeBytes) return undefined;
  const refit = bestLayout(record, hostsForRefit(record, vm, hosts));
  const isBetter = refit !== null && isGain(record, refit, presentBytes);
  const fillableBytes = isBetter ? refit.fillableBytes : presentBytes;
  if (fillableBytes >= sizeBytes) return undefined;
  return { disk, sizeBytes, fillableBytes };
}
