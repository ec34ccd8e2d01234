// Plans relocations of replicas from fuller devices to emptier ones. The measure is the provisioned share of a device,
// as in placement: unlike the used space, it does not change as guests write.
//
// A relocation must leave every device that gains below nine tenths of what the fullest device that loses has now. So
// each relocation lowers the sorted list of all shares, and no series of relocations leads back to an earlier state.

import type { HostId, StoreId } from '../../../model/ids.ts';
import type { DiskRecord } from '../../../model/record.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import type { ReplicaRelocation } from '../../api/relocation.ts';
import { devicesAt, type PlacementDevice } from '../../placement/offers.ts';
import { hasSpace, type PlacementHost } from '../../placement/placement.ts';
import type { Sites } from '../../placement/sites.ts';
import type { RelocationOrder } from './messages.ts';
import { keepsSites, type ReplicaAt, replicaShape, replicasOf } from './rules.ts';

const requiredRatio = 0.9;
const maxRelocations = 50;

/** A settled disk that may relocate. */
export interface RelocatableDisk {
  readonly record: DiskRecord;
  readonly name: string;
  /** The host that runs its VM. Its replica there serves local reads, and stays on that host. */
  readonly runsOn: HostId | null;
}

export interface PlannedRelocation {
  readonly order: RelocationOrder;
  readonly relocation: ReplicaRelocation;
}

/** A device as it will be after the relocations that are planned so far. */
interface Device {
  readonly host: PlacementHost;
  state: PlacementDevice;
  readonly replicas: { readonly disk: RelocatableDisk; readonly replica: ReplicaAt }[];
}

export function* planBalance(
  hosts: readonly PlacementHost[],
  disks: readonly RelocatableDisk[],
  sites: Sites,
): Work<PlannedRelocation[]> {
  const planner = new BalancePlanner(hosts, sites);
  const largestFirst = disks.toSorted(
    (a, b) => b.record.sizeBytes - a.record.sizeBytes || (a.name < b.name ? -1 : 1),
  );
  yield* forEachOf(largestFirst, (disk) => planner.add(disk));
  const moves: PlannedRelocation[] = [];
  while (moves.length < maxRelocations) {
    const next = yield* planner.next();
    if (next === null) break;
    moves.push(next);
  }
  return moves;
}

function shareOf({ state }: Device, addedBytes = 0): number {
  return ((state.placedBytes ?? 0) + addedBytes) / Math.max(1, state.totalBytes ?? 0);
}

class BalancePlanner {
  readonly #sites: Sites;
  readonly #devices = new Map<StoreId, Device>();
  /** A disk relocates at most once in a plan. */
  readonly #moved = new Set<RelocatableDisk>();

  constructor(hosts: readonly PlacementHost[], sites: Sites) {
    this.#sites = sites;
    for (const host of hosts.filter(({ kind }) => kind === 'full')) {
      for (const state of devicesAt(host))
        this.#devices.set(state.store, { host, state, replicas: [] });
    }
  }

  add(disk: RelocatableDisk): void {
    for (const replica of replicasOf(disk.record)) {
      for (const { store } of replica.stripes)
        this.#devices.get(store)?.replicas.push({ disk, replica });
    }
  }

  /** The largest replica that can go from the fullest device to the emptiest, or else between the next ones. */
  *next(): Work<PlannedRelocation | null> {
    const emptiestFirst = [...this.#devices.values()].sort((a, b) => shareOf(a) - shareOf(b));
    for (const source of emptiestFirst.toReversed()) {
      const limit = shareOf(source) * requiredRatio;
      const targets = emptiestFirst.filter(
        (one) =>
          shareOf(one) < limit && one.state.class === source.state.class && !one.state.isAvoided,
      );
      for (const target of targets) {
        yield;
        for (const { disk, replica } of source.replicas) {
          if (shareOf(target, replica.stripes.at(-1)?.sizeBytes) > limit) continue;
          if (!this.#mayMove(disk, replica, target.host.host)) continue;
          const places =
            target.host === source.host
              ? this.#withinHost(replica, source, target)
              : this.#onHost(
                  replica,
                  targets.filter(({ host }) => host === target.host),
                );
          if (places !== null && this.#fits(disk.record, replica, places, limit)) {
            return this.#take(disk, replica, places);
          }
        }
      }
    }
    return null;
  }

  #mayMove(disk: RelocatableDisk, { host }: ReplicaAt, to: HostId): boolean {
    const { record, runsOn } = disk;
    if (this.#moved.has(disk)) return false;
    if (to === host) return true;
    if (host === runsOn || replicasOf(record).some((one) => one.host === to)) return false;
    return keepsSites(this.#sites, record, host, to);
  }

  /** One stripe goes to a device that has fewer of the replica's stripes. */
  #withinHost({ stripes }: ReplicaAt, source: Device, target: Device): Device[] | null {
    const places = stripes.flatMap(({ store }) => this.#devices.get(store) ?? []);
    const countOn = (device: Device) => places.filter((one) => one === device).length;
    if (places.length < stripes.length || countOn(target) >= countOn(source)) return null;
    return places.with(places.indexOf(source), target);
  }

  /** The stripes are spread over the devices. */
  #onHost({ stripes }: ReplicaAt, devices: readonly Device[]): Device[] {
    return stripes.map((_, stripe) => devices[stripe % devices.length] as Device);
  }

  #fits(record: DiskRecord, replica: ReplicaAt, places: readonly Device[], limit: number): boolean {
    const shape = { ...replicaShape(record), stripes: 1 };
    const hasRoom = (device: Device | undefined, bytes: number) =>
      device !== undefined && hasSpace({ ...device.host, devices: [device.state] }, shape, bytes);
    const isGain = [...new Set(places)].every((device) => {
      const arriving = replica.stripes.filter(
        ({ store }, stripe) => places[stripe] === device && store !== device.state.store,
      );
      const bytes = arriving.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      return bytes === 0 || (shareOf(device, bytes) <= limit && hasRoom(device, bytes));
    });
    if (!isGain || places[0]?.host.host !== replica.host) return isGain;
    // A relocation within a host copies the other replicas too, beside themselves.
    return replicasOf(record)
      .flatMap(({ host, stripes }) => (host === replica.host ? [] : stripes))
      .every(({ store, sizeBytes }) => hasRoom(this.#devices.get(store), sizeBytes));
  }

  #take(disk: RelocatableDisk, replica: ReplicaAt, places: readonly Device[]): PlannedRelocation {
    const { host: to } = (places[0] as Device).host;
    const names = { from: new Set<string>(), to: new Set<string>() };
    for (const [stripe, { store, sizeBytes }] of replica.stripes.entries()) {
      const [source, target] = [this.#devices.get(store), places[stripe] as Device];
      if (source === target) continue;
      // The space that a thin replica frees is unknown, so none is counted.
      if (source !== undefined) place(source, -sizeBytes, 0);
      place(target, sizeBytes, sizeBytes);
      names.from.add(source?.state.name ?? store);
      names.to.add(target.state.name ?? target.state.store);
    }
    this.#moved.add(disk);
    return {
      order: {
        disk: disk.record.id,
        from: replica.stripes.map(({ id }) => id),
        to: { host: to, stores: places.map(({ state }) => state.store) },
        why: 'balance',
      },
      relocation: {
        disk: disk.name,
        sizeBytes: disk.record.sizeBytes,
        from: replica.host,
        fromDevices: [...names.from],
        to,
        toDevices: [...names.to],
      },
    };
  }
}

function place(device: Device, placedBytes: number, usedBytes: number): void {
  const { state } = device;
  device.state = {
    ...state,
    placedBytes: (state.placedBytes ?? 0) + placedBytes,
    freeBytes: state.freeBytes - usedBytes,
  };
}
