// Finds the replica that leaves a drained device next, and predicts whether all of them will find a place.

import type { HostId, StoreId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Component, DiskRecord } from '../../../model/record.ts';
import { type Work } from '../../../ports/slices.ts';
import { devicesAt, largestFit, lessTaken, shapeOf, type Taken } from '../../placement/offers.ts';
import { type PlacementHost } from '../../placement/placement.ts';
import { byItsData } from '../replica-space.ts';
import { type ChooserView, ifRoom, type Place, placeSuccessor } from '../successor.ts';
import { keepsSites, type ReplicaAt, replicasOf } from './rules.ts';

interface DrainedReplica extends ReplicaAt {
  /** The stripes that have to leave, if they can do so without the others. */
  readonly alone: readonly Component[];
}

/** The replica that leaves next; undefined if none is on such a device. One that is out of sync goes first, because its
 * successor adds redundancy. */
export function drainedReplica(
  record: DiskRecord,
  isDrained: (store: StoreId) => boolean,
): DrainedReplica | undefined {
  const leaving = replicasOf(record).filter(({ stripes }) =>
    stripes.some(({ store }) => isDrained(store)),
  );
  const isBehind = ({ id }: Component): boolean => !record.inSync.includes(id);
  const replica = leaving.find(({ stripes }) => stripes.some(isBehind)) ?? leaving[0];
  if (replica === undefined) return undefined;
  const able = replica.stripes.length > 1 ? replica.stripes : [];
  const alone = able.filter(({ store }) => isDrained(store));
  return { ...replica, alone: alone.sort((a, b) => Number(isBehind(b)) - Number(isBehind(a))) };
}

/** While a host is down or in maintenance, the lack of a place may pass, so no item of the recycle bin is purged for it. */
export function isAnyHostAway(
  members: readonly HostId[],
  working: readonly PlacementHost[],
): boolean {
  const isAway = ({ maintenance }: PlacementHost) =>
    maintenance !== undefined && maintenance !== 'evacuate';
  return working.length < members.length || working.some(isAway);
}

/** A replica that has yet to begin its move. */
export interface PendingMove {
  readonly record: DiskRecord;
  readonly leaving: DrainedReplica;
  /** The part of its size that it holds. Null: that is unknown, so it goes by its size. */
  readonly usedShare: number | null;
}

/** Places the replicas one after the other, the largest first. Returns the reason for each that finds no place. */
export function* misfits(
  view: ChooserView,
  hosts: readonly PlacementHost[],
  moves: readonly PendingMove[],
  excludedHosts: ReadonlySet<HostId>,
): Work<Map<PendingMove, string>> {
  const reasons = new Map<PendingMove, string>();
  const taken = new Map<StoreId, Taken>();
  const takenOn = (store: StoreId): Taken => taken.get(store) ?? { placedBytes: 0, usedBytes: 0 };
  for (const move of moves.toSorted((a, b) => dataBytesOf(b) - dataBytesOf(a))) {
    yield;
    const left = hosts.map((host) => ({
      ...host,
      devices: devicesAt(host).map((device) => lessTaken(device, takenOn(device.store))),
    }));
    const place = placePending(view, left, move, dataBytesOf(move));
    if (place === null) {
      const text = shortageOf(view, left, move, excludedHosts.has(move.leaving.host));
      reasons.set(move, taken.size > 0 ? `${text}, once larger replicas have moved` : text);
    }
    for (const [at, store] of place?.stores.entries() ?? []) {
      const bytes = (place?.alone ?? move.leaving.stripes)[at]?.sizeBytes ?? 0;
      const { placedBytes, usedBytes } = takenOn(store);
      const dataBytes = bytes * (move.usedShare ?? 1);
      taken.set(store, { placedBytes: placedBytes + bytes, usedBytes: usedBytes + dataBytes });
    }
  }
  return reasons;
}

export const hasDevices = (hosts: readonly PlacementHost[]): boolean =>
  hosts.some((host) => devicesAt(host).length > 0);

function dataBytesOf({ leaving, usedShare }: PendingMove): number {
  return leaving.sizeBytes * (usedShare ?? 1);
}

/** The place that the disk's writer will choose; null if there is none. */
function placePending(
  view: ChooserView,
  hosts: readonly PlacementHost[],
  { record, leaving, usedShare }: PendingMove,
  dataBytes: number,
): Place | null {
  if (!hasDevices(hosts)) return null;
  const needsFullSize = usedShare === null;
  return ifRoom(() =>
    placeSuccessor(view, hosts, record, { ...leaving, reason: 'drain', dataBytes, needsFullSize }),
  );
}

/** Says why the replica has no place. */
function shortageOf(
  view: ChooserView,
  hosts: readonly PlacementHost[],
  move: PendingMove,
  isHostExcluded: boolean,
): string {
  const { record, leaving, usedShare } = move;
  const { host: from, alone, stripes, sizeBytes } = leaving;
  const isPart = alone.length > 0 && alone.length < stripes.length;
  if (placePending(view, hosts, move, 0) !== null) {
    const share = isPart ? alone.length / stripes.length : 1;
    const amount = roundSize(Math.ceil(dataBytesOf(move) * share));
    return `it holds about ${amount}${isPart ? ' there' : ''}, and no device that could take it has that much free`;
  }
  if (!isHostExcluded && hosts.every(({ host }) => host !== from))
    return `its replica is on ${from}, which is unreachable, and no other host can take it`;
  const free = hosts.filter(
    ({ host, kind, maintenance }) =>
      kind === 'full' &&
      maintenance !== 'evacuate' &&
      (host === from || replicasOf(record).every((one) => one.host !== host)),
  );
  const allowed = free.filter(({ host }) => keepsSites(view.sites, record, from, host));
  const shaped = (usedShare !== null && byItsData(record)) || record;
  const shape = { ...shapeOf(shaped), stripes: stripes.length };
  const [best] = allowed
    .map((one) => ({ host: one.host, bytes: largestFit(one, shape) }))
    .sort((a, b) => b.bytes - a.bytes || Number(b.host === from) - Number(a.host === from));
  const kind = shape.deviceClass === undefined ? 'device' : `${shape.deviceClass} device`;
  const site = allowed.length < free.length ? ' at an equally good site' : '';
  const elsewhere = `a reachable host${site} that has no replica of it`;
  if (isPart && !isHostExcluded) {
    const partBytes = sum(alone.map((one) => one.sizeBytes));
    return `it needs ${roundSize(partBytes)} free on another ${kind} of ${from}, or ${roundSize(sizeBytes)} on ${elsewhere}`;
  }
  const atHome = isHostExcluded ? '' : `another ${kind} of ${from}, or on `;
  const most = best?.bytes
    ? `the most is ${roundSize(best.bytes)} (${best.host})`
    : 'none has space';
  return `it needs ${roundSize(sizeBytes)} free on ${atHome}${elsewhere}; ${most}`;
}
