// Decides where a replica goes that leaves a drained device, and whether all of them fit. A replica stays on its host if
// it can, so that votes, sites and the hosts that a user chose remain as they are. It never goes to a worse site.

import { HoldfastError, isError } from '../../../model/errors.ts';
import type { HostId, StoreId } from '../../../model/ids.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Component, DiskRecord } from '../../../model/record.ts';
import { type Work } from '../../../ports/slices.ts';
import { offerForStripe, type StripeOffer } from '../../placement/moved-stripe.ts';
import {
  devicesAt,
  largestFit,
  offerOf,
  type PlacementDevice,
  type ReplicaShape,
} from '../../placement/offers.ts';
import {
  hasGoodSpace,
  hasSpace,
  type PlacementHost,
  placeAnother,
} from '../../placement/placement.ts';
import type { Sites } from '../../placement/sites.ts';
import { byItsData, isOvercommitted } from '../replica-space.ts';
import { keepsSites, type ReplicaAt, replicaShape, replicasOf } from './rules.ts';

/** With `alone`, only these stripes move, one after the other, and `stores` has their new devices. */
type Place = ReturnType<typeof placeAnother> & { readonly alone?: readonly Component[] };

interface DrainedReplica extends ReplicaAt {
  /** The stripes that have to leave, if they can do so without the others. */
  readonly alone: readonly Component[];
}

/** The replica that leaves next; undefined if none is on such a device. One that is out of sync goes first, because its
 * successor adds redundancy. */
export function drainedReplica(
  record: DiskRecord,
  isDrained: (store: StoreId) => boolean,
  mayMoveStripes: boolean,
): DrainedReplica | undefined {
  const leaving = replicasOf(record).filter(({ stripes }) =>
    stripes.some(({ store }) => isDrained(store)),
  );
  const isBehind = ({ id }: Component): boolean => !record.inSync.includes(id);
  const replica = leaving.find(({ stripes }) => stripes.some(isBehind)) ?? leaving[0];
  if (replica === undefined) return undefined;
  const able = mayMoveStripes && replica.stripes.length > 1 ? replica.stripes : [];
  const alone = able.filter(({ store }) => isDrained(store));
  return { ...replica, alone: alone.sort((a, b) => Number(isBehind(b)) - Number(isBehind(a))) };
}

interface AtHome {
  readonly place: Place;
  readonly isAvoided: boolean;
  /** Another host may have better devices. */
  readonly isPoor: boolean;
}

function judged(place: Place, offers: readonly Omit<StripeOffer, 'store'>[]): AtHome {
  const isPoor = offers.some((one) => one.isSecondChoice || one.isLastChoice || one.isTooSmall);
  return { place, isAvoided: offers.some(({ isAvoided }) => isAvoided), isPoor };
}

/** Null: the replica's own host has no room. */
function placeAtHome(
  home: PlacementHost,
  shape: ReplicaShape,
  { host, stripes, alone, sizeBytes }: DrainedReplica,
): AtHome | null {
  if (alone.length === 0) {
    const offer = offerOf(home, shape, sizeBytes);
    return offer.stores && judged(placeAnother([home], new Set(), sizeBytes, shape), [offer]);
  }
  const offers: StripeOffer[] = [];
  let devices = devicesAt(home);
  for (const one of alone) {
    const present = stripes.map((it) => offers[alone.indexOf(it)]?.store ?? it.store);
    const offer = offerForStripe({ ...home, devices }, present, one, shape);
    if (offer === null) return null;
    offers.push(offer);
    const used = shape.mayOvercommit ? (shape.dataBytes ?? 0) / stripes.length : one.sizeBytes;
    const taken = { placed: one.sizeBytes, used };
    devices = devices.map((device) =>
      device.store === offer.store ? less(device, taken) : device,
    );
  }
  const stores = offers.map(({ store }) => store);
  return judged({ host, store: stores[0] ?? home.store, stores, alone }, offers);
}

interface Taken {
  readonly placed: number;
  readonly used: number;
}

function less(device: PlacementDevice, { placed, used }: Taken): PlacementDevice {
  const { freeBytes, placedBytes = 0, overcommit } = device;
  const takenBytes = overcommit === undefined ? placed : used;
  return { ...device, freeBytes: freeBytes - takenBytes, placedBytes: placedBytes + placed };
}

/** Places the successor of a replica. `hosts` have no drained devices. Throws `no-capacity`. */
export function placeDrained(
  hosts: readonly PlacementHost[],
  sites: Sites,
  record: DiskRecord,
  leaving: DrainedReplica,
  { isHostExcluded = false, dataBytes = 0 } = {},
): Place {
  const shape = { ...replicaShape(record), isCopy: true, dataBytes };
  const holding = new Set(replicasOf(record).map(({ host }) => host));
  const staying = hosts.filter(
    ({ kind, maintenance }) => kind === 'full' && maintenance !== 'evacuate',
  );
  const home = staying.filter(({ host }) => host === leaving.host);
  const others = staying.filter(
    ({ host }) => !holding.has(host) && keepsSites(sites, record, leaving.host, host),
  );
  const able = others.filter((host) => hasSpace(host, shape, leaving.sizeBytes));
  const [offer] = home.flatMap((host) => placeAtHome(host, shape, leaving) ?? []);
  if (offer !== undefined) {
    const hasBetter =
      offer.isPoor && able.some((host) => hasGoodSpace(host, shape, leaving.sizeBytes));
    const isGood = !offer.isAvoided && (!hasBetter || record.pinned === true);
    if (isGood || able.length === 0) return offer.place;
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
  const elsewhere = `a reachable host${isSiteBound ? ' at an equally good site' : ''} that has no replica of it`;
  const most =
    best === undefined || best.bytes === 0
      ? 'none has space'
      : `the most is ${roundSize(best.bytes)} (${best.host})`;
  const stripesBytes = sum(leaving.alone.map(({ sizeBytes }) => sizeBytes));
  const text =
    stripesBytes > 0 && stripesBytes < leaving.sizeBytes && !isHostExcluded
      ? `it needs ${roundSize(stripesBytes)} free on another ${kind} of ${leaving.host}, or ${roundSize(leaving.sizeBytes)} on ${elsewhere}`
      : `it needs ${roundSize(leaving.sizeBytes)} free on ${atHome}${elsewhere}; ${most}`;
  throw new HoldfastError('no-capacity', text);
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
  hosts: readonly PlacementHost[],
  sites: Sites,
  moves: readonly PendingMove[],
  excludedHosts: ReadonlySet<HostId>,
): Work<Map<PendingMove, string>> {
  const reasons = new Map<PendingMove, string>();
  const taken = new Map<StoreId, Taken>();
  const takenOn = (store: StoreId): Taken => taken.get(store) ?? { placed: 0, used: 0 };
  for (const move of moves.toSorted((a, b) => dataBytesOf(b) - dataBytesOf(a))) {
    yield;
    const left = hosts.map((host) => ({
      ...host,
      devices: devicesAt(host).map((device) => less(device, takenOn(device.store))),
    }));
    try {
      const place = placePending(left, sites, move, excludedHosts.has(move.leaving.host));
      for (const [at, store] of place.stores.entries()) {
        const bytes = (place.alone ?? move.leaving.stripes)[at]?.sizeBytes ?? 0;
        const { placed, used } = takenOn(store);
        taken.set(store, { placed: placed + bytes, used: used + bytes * (move.usedShare ?? 1) });
      }
    } catch (error) {
      if (!(error instanceof HoldfastError)) throw error;
      const after = taken.size > 0 ? ', once larger replicas have moved' : '';
      reasons.set(move, `${error.message}${after}`);
    }
  }
  return reasons;
}

function dataBytesOf({ leaving, usedShare }: PendingMove): number {
  return leaving.sizeBytes * (usedShare ?? 1);
}

/** As its writer will: by its size if that fits, and otherwise by its data. Throws `no-capacity`. */
function placePending(
  hosts: readonly PlacementHost[],
  sites: Sites,
  move: PendingMove,
  isHostExcluded: boolean,
): Place {
  const { record, leaving, usedShare } = move;
  const marked = (usedShare !== null && byItsData(record)) || record;
  try {
    const place = placeDrained(hosts, sites, record, leaving, { isHostExcluded });
    if (!isOvercommitted(record)) return place;
  } catch (error) {
    if (marked === record || !isError(error, 'no-capacity')) throw error;
    placeDrained(hosts, sites, marked, leaving, { isHostExcluded });
  }
  const dataBytes = dataBytesOf(move);
  try {
    return placeDrained(hosts, sites, marked, leaving, { isHostExcluded, dataBytes });
  } catch (error) {
    if (!isError(error, 'no-capacity')) throw error;
    const { alone, stripes } = leaving;
    const isPart = alone.length > 0 && alone.length < stripes.length;
    const amount = roundSize(
      Math.ceil(isPart ? (dataBytes * alone.length) / stripes.length : dataBytes),
    );
    const text = `it holds about ${amount}${isPart ? ' there' : ''}, and no device that could take it has that much free`;
    throw new HoldfastError('no-capacity', text);
  }
}
