// Places the disks of a plan as the store would, and then rebuilds the replicas of each host on the others.

import { isError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import { hostsNeeded, replicaCount, type StoragePolicy } from '../model/policy.ts';
import { append } from '../model/primitives/multimap.ts';
import { sum } from '../model/primitives/totals.ts';
import { type PlacementHost, placeAnother, placeObject } from '../storage/placement/placement.ts';
import { type HostSize, type Load, storeOf } from './host-size.ts';

export interface PlacedDisk {
  readonly sizeBytes: number;
  readonly replicas: readonly HostId[];
  readonly voters: readonly HostId[];
}

export interface DiskLayout {
  readonly disks: ReadonlyMap<Load, readonly PlacedDisk[]>;
  /** The space that each host needs, also to rebuild the replicas of any other; null if those do not fit. */
  readonly neededBytes: number | null;
}

type Stores = Map<HostId, PlacementHost>;

/** Null if the disks do not fit even while all hosts are up. */
export function layOutDisks(
  vms: readonly Load[],
  hosts: readonly HostId[],
  size: HostSize,
  policy: StoragePolicy,
): DiskLayout | null {
  const stores: Stores = new Map(hosts.map((host) => [host, storeOf(size, host, 0)]));
  const disks = new Map<Load, PlacedDisk[]>();
  return unlessFull(() => {
    for (const vm of vms.toSorted((a, b) => sum(b.disksBytes) - sum(a.disksBytes))) {
      for (const sizeBytes of vm.disksBytes) {
        const preferred = disks.get(vm)?.[0]?.voters ?? [];
        const candidates = new Set([
          ...preferred.flatMap((host) => stores.get(host) ?? []),
          ...lowest(stores, 'placedBytes', replicaCount(policy)),
          ...lowest(stores, 'votes', hostsNeeded(policy)),
        ]);
        const placed = placeObject(policy, sizeBytes, [...candidates], preferred);
        const replicas = placed.dataHosts.map(({ host }) => host);
        const voters = placed.voters.map(({ host }) => host);
        for (const host of voters) add(stores, host, replicas.includes(host) ? sizeBytes : 0);
        append(disks, vm, { sizeBytes, replicas, voters });
      }
    }
    const all = [...disks.values()].flat().sort((a, b) => b.sizeBytes - a.sizeBytes);
    const neededBytes = unlessFull(() =>
      Math.max(spaceFor(stores), ...hosts.map((it) => spaceFor(rebuilt(stores, all, it)))),
    );
    return { disks, neededBytes };
  });
}

/** The size of a device on which the fullest of these stores would just reach its limit. */
function spaceFor(stores: Stores): number {
  return Math.max(
    ...[...stores.values()].map(
      ({ placedBytes = 0, fullAtPercent = limits.fullAtPercent }) =>
        (100 * placedBytes) / fullAtPercent,
    ),
  );
}

/** A repair goes on beyond the warning, until a device is full. */
function rebuilt(before: Stores, disks: readonly PlacedDisk[], lost: HostId): Stores {
  const stores: Stores = new Map(
    [...before].map(([host, store]) => [host, { ...store, fullAtPercent: limits.fullAtPercent }]),
  );
  stores.delete(lost);
  for (const { sizeBytes, replicas } of disks) {
    if (!replicas.includes(lost)) continue;
    const candidates = lowest(stores, 'placedBytes', replicas.length);
    add(stores, placeAnother(candidates, new Set(replicas), sizeBytes).host, sizeBytes);
  }
  return stores;
}

/** Among hosts of one size, the store chooses only from these. Weighing all 64 for each of thousands of disks takes a minute. */
function lowest(stores: Stores, key: 'placedBytes' | 'votes', count: number): PlacementHost[] {
  return [...stores.values()]
    .sort(
      (a, b) =>
        (a[key] ?? 0) - (b[key] ?? 0) || b.freeBytes - a.freeBytes || (a.host < b.host ? -1 : 1),
    )
    .slice(0, count);
}

function add(stores: Stores, host: HostId, bytes: number): void {
  const store = stores.get(host) as PlacementHost;
  const { freeBytes, placedBytes = 0, votes = 0 } = store;
  stores.set(host, {
    ...store,
    freeBytes: freeBytes - bytes,
    placedBytes: placedBytes + bytes,
    votes: votes + 1,
  });
}

function unlessFull<Result>(place: () => Result): Result | null {
  try {
    return place();
  } catch (error) {
    if (isError(error, 'no-capacity')) return null;
    throw error;
  }
}
