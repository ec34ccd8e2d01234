// Decides where a replica goes that leaves a drained device, and whether all of them fit. A replica stays on its host if
// it can, so that votes, sites and the hosts that a user chose remain as they are. It never goes to a worse site.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { HostId, StoreId } from '../../../model/ids.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Component, DiskRecord } from '../../../model/record.ts';
import { type Work } from '../../../ports/slices.ts';
import {
  availableBytesOn,
  devicesAt,
  largestFit,
  offerOf,
  type PlacementDevice,
} from '../../placement/offers.ts';
import {
  hasGoodSpace,
  hasSpace,
  type PlacementHost,
  placeAnother,
} from '../../placement/placement.ts';
import type { Sites } from '../../placement/sites.ts';
import { keepsSites, type ReplicaAt, replicaShape, replicasOf } from './rules.ts';

type Place = ReturnType<typeof placeAnother>;

/** The replica that leaves next; undefined if none is on such a device. One that is out of sync goes first, because its
 * successor adds redundancy. */
export function drainedReplica(
  record: DiskRecord,
  isDrained: (store: StoreId) => boolean,
): ReplicaAt | undefined {
  const leaving = replicasOf(record).filter(({ stripes }) =>
    stripes.some(({ store }) => isDrained(store)),
  );
  const isBehind = ({ id }: Component): boolean => !record.inSync.includes(id);
  return leaving.find(({ stripes }) => stripes.some(isBehind)) ?? leaving[0];
}

/** Places the successor of a replica. `hosts` have no drained devices. Throws `no-capacity`. */
export function placeDrained(
  hosts: readonly PlacementHost[],
  sites: Sites,
  record: DiskRecord,
  leaving: ReplicaAt,
  isHostExcluded = false,
): Place {
  const shape = { ...replicaShape(record), isCopy: true };
  const holding = new Set(replicasOf(record).map(({ host }) => host));
  const staying = hosts.filter(
    ({ kind, maintenance }) => kind === 'full' && maintenance !== 'evacuate',
  );
  const home = staying.filter(({ host }) => host === leaving.host);
  const others = staying.filter(
    ({ host }) => !holding.has(host) && keepsSites(sites, record, leaving.host, host),
  );
  const able = others.filter((host) => hasSpace(host, shape, leaving.sizeBytes));
  const [offer] = home.map((host) => offerOf(host, shape, leaving.sizeBytes));
  if (offer !== undefined && offer.stores !== null) {
    const hasBetter =
      (offer.isSecondChoice || offer.isLastChoice || offer.isTooSmall) &&
      able.some((host) => hasGoodSpace(host, shape, leaving.sizeBytes));
    const isGood = !offer.isAvoided && (!hasBetter || record.pinned === true);
    if (isGood || able.length === 0) return placeAnother(home, new Set(), leaving.sizeBytes, shape);
  }
  if (able.length > 0) {
    const present = staying.filter(({ host }) => holding.has(host) && host !== leaving.host);
    return placeAnother([...able, ...present], holding, leaving.sizeBytes, shape);
  }
  if (!isHostExcluded && hosts.every(({ host }) => host !== leaving.host)) {
    const text = `its replica is on ${leaving.host}, which is unreachable, and no other host can take it`;
    throw new HoldfastError('no-capacity', text);
  }
  const [best] = [...home, ...others]
    .map((one) => ({ host: one.host, bytes: largestFit(one, shape) }))
    .sort((a, b) => b.bytes - a.bytes);
  const kind = shape.deviceClass === undefined ? 'device' : `${shape.deviceClass} device`;
  const isSiteBound = staying.some((one) => !holding.has(one.host) && !others.includes(one));
  const atHome = isHostExcluded ? '' : `another ${kind} of ${leaving.host}, or on `;
  const where = `${atHome}a reachable host${isSiteBound ? ' at an equally good site' : ''} that has no replica of it`;
  const most =
    best === undefined || best.bytes === 0
      ? 'none has space'
      : `the most is ${roundSize(best.bytes)} (${best.host})`;
  const text = `it needs ${roundSize(leaving.sizeBytes)} free on ${where}; ${most}`;
  throw new HoldfastError('no-capacity', text);
}

/** A replica that has yet to begin its move. */
export interface PendingMove {
  readonly record: DiskRecord;
  readonly leaving: ReplicaAt;
  /** The part of its size that it is expected to take on the target: less than 1 only for an overcommitted disk. */
  readonly usedShare: number;
}

/** Places the replicas one after the other, the largest first. Returns the reason for each that finds no place. */
export function* misfits(
  hosts: readonly PlacementHost[],
  sites: Sites,
  moves: readonly PendingMove[],
  excludedHosts: ReadonlySet<HostId>,
): Work<Map<PendingMove, string>> {
  const reasons = new Map<PendingMove, string>();
  const dataBytes = ({ leaving, usedShare }: PendingMove): number => leaving.sizeBytes * usedShare;
  const taken = new Map<StoreId, { readonly placed: number; readonly used: number }>();
  const less = (device: PlacementDevice): PlacementDevice => {
    const { placed = 0, used = 0 } = taken.get(device.store) ?? {};
    const { freeBytes, placedBytes = 0 } = device;
    return { ...device, freeBytes: freeBytes - used, placedBytes: placedBytes + placed };
  };
  for (const move of moves.toSorted((a, b) => dataBytes(b) - dataBytes(a))) {
    yield;
    const { record, leaving, usedShare } = move;
    const stripeBytes = dataBytes(move) / leaving.stripes.length;
    const within = (hasRoom: (device: PlacementDevice) => boolean): PlacementHost[] =>
      hosts.map((host) => ({ ...host, devices: devicesAt(host).map(less).filter(hasRoom) }));
    let reason: string | null = null;
    try {
      let place = placeDrained(
        within(Boolean),
        sites,
        record,
        leaving,
        excludedHosts.has(leaving.host),
      );
      if (record.overcommitted === true) {
        // Its size says nothing about whether its data fits.
        reason = `it holds about ${roundSize(Math.ceil(dataBytes(move)))}, and no device that could take it has that much free`;
        const roomy = within((device) => availableBytesOn(device) >= stripeBytes);
        place = placeDrained(roomy, sites, record, leaving);
      }
      for (const [stripe, store] of place.stores.entries()) {
        const bytes = leaving.stripes[stripe]?.sizeBytes ?? 0;
        const { placed = 0, used = 0 } = taken.get(store) ?? {};
        taken.set(store, { placed: placed + bytes, used: used + bytes * usedShare });
      }
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      const after = taken.size > 0 ? ', once larger replicas have moved' : '';
      reasons.set(move, `${reason ?? asHoldfastError(error).message}${after}`);
    }
  }
  return reasons;
}
