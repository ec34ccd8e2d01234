// Decides which stripes get a partial replica and where, and which no longer need theirs. Safety does not depend on it.

import { mergeablePair, namedComponents } from '../../../model/disk-copies.ts';
import type { HostId, StoreId } from '../../../model/ids.ts';
import type { Timings } from '../../../model/limits.ts';
import {
  type Component,
  componentsOfStripe,
  type DiskRecord,
  type NamespaceRecord,
  type PartialReplica,
  stripeMoveOf,
} from '../../../model/record.ts';
import { dormantObjects, isReadOnlyObject } from '../../../model/snapshots/dependence.ts';
import { keptSpare } from '../../../model/storage/kept-spares.ts';
import { diskName, specOf } from '../../../model/vm/vm.ts';
import type { MissingCopy } from '../../api/second-copies.ts';
import { availableBytesOn, devicesAt, type PlacementHost } from '../../placement/offers.ts';
import { type ChooserView, ifRoom, placeSuccessor, type Wanted } from '../successor.ts';
import { type Target } from '../targets.ts';

/** A device needs this much room, or the size of the stripe, to get a partial replica. */
const minRoomBytes = 256 * 1024 * 1024;

export interface PartialView extends ChooserView {
  readonly timings: Timings;
  /** The host is in maintenance, or shuts down. */
  readonly isStopping: (host: HostId) => boolean;
  /** For how long the device has been out of reach. Null: it is not. */
  readonly awayMs: (place: Target) => number | null;
  /** The device does not come back. A silent host may, however long it has been away. */
  readonly isDead: (place: Target) => boolean;
  readonly placementHosts: (only?: HostId) => PlacementHost[];
}

export function stripesOf({ blueprint }: DiskRecord): number[] {
  return blueprint.mirrors[0]?.stripes.map((_, stripe) => stripe) ?? [];
}

/** The successor of a component that is in sync is no further replica, because that component goes when it is complete. */
export function replicasOf({ blueprint, inSync }: DiskRecord, stripe: number): Component[] {
  const move = stripeMoveOf(blueprint);
  const successor = move !== null && inSync.includes(move.from.id) ? move.to.id : null;
  return componentsOfStripe(blueprint, stripe).filter(({ id }) => id !== successor);
}

function inSyncOf(record: DiskRecord, stripe: number): Component[] {
  return replicasOf(record, stripe).filter(({ id }) => record.inSync.includes(id));
}

/** Twins share a host, and count as one replica. */
function hostCount(replicas: readonly Component[]): number {
  return new Set(replicas.map(({ host }) => host)).size;
}

/** The replicas that could be the base of a partial replica, if the stripe's new writes are on one host or soon will be. */
export function wantedBases(
  view: PartialView,
  record: DiskRecord,
  stripe: number,
  delayMs = view.timings.partialDelayMs,
): Component[] {
  const inSync = inSyncOf(record, stripe);
  if (hostCount(inSync) > 1) {
    const stopping = inSync.filter(({ host }) => view.isStopping(host));
    return hostCount(inSync) - hostCount(stopping) === 1 ? stopping : [];
  }
  const replicas = replicasOf(record, stripe);
  // A replica that left after the last client closed the disk misses no write.
  if (replicas.some(({ id }) => record.upToDate?.some((one) => one.id === id))) return [];
  return replicas.filter((one) => {
    const awayMs = inSync.includes(one) || view.isDead(one) ? null : view.awayMs(one);
    return awayMs !== null && (awayMs >= delayMs || view.isStopping(one.host));
  });
}

/** See `SecondCopies.missing`. `isFailing`: the replica is within reach, and does not take its resync. */
export function missingCopy(
  view: PartialView,
  record: DiskRecord,
  writer: { readonly isResyncing: boolean; readonly isFailing: (one: Component) => boolean },
): MissingCopy | null {
  const isHere = (one: Component): boolean => view.awayMs(one) === null;
  const isExpected = (one: Component): boolean =>
    isHere(one) ? !writer.isFailing(one) : !view.isDead(one);
  const missing = stripesOf(record).flatMap((stripe) => {
    const serving = inSyncOf(record, stripe).filter(isHere);
    const [partial, base] = mergeablePair(record, stripe) ?? [];
    if (hostCount(serving) !== 1 || (partial && base && isHere(partial) && !view.isDead(base)))
      return [];
    const awaited = replicasOf(record, stripe).filter(
      (it) => !serving.includes(it) && isExpected(it),
    );
    const isFilled = record.partials?.some((one) => one.stripe === stripe && isHere(one)) === true;
    const isUnderWay = isFilled || (writer.isResyncing && awaited.some(isHere));
    const evicted = { ...record, inSync: serving.map(({ id }) => id) };
    const isPossible = isUnderWay || awaited.some(isHere) || partialTarget(view, evicted, stripe);
    // Twins are the best that the disk can have, unless another host takes a partial replica.
    if (serving.length > 1 && !isFilled && !partialTarget(view, evicted, stripe)) return [];
    return awaited.map(({ host }) => ({ host, isUnderWay, isPossible }));
  });
  if (missing.length === 0) return null;
  const hosts = [...new Set(missing.map(({ host }) => host))];
  if (!missing.every(({ isPossible }) => isPossible)) return { hosts, outlook: 'impossible' };
  return { hosts, outlook: missing.some(({ isUnderWay }) => isUnderWay) ? 'underWay' : 'possible' };
}

/** The base of a partial replica that holds the only second copy of some writes, and could not be made anew now. */
export function irreplaceableBase(view: PartialView, record: DiskRecord): Component | null {
  for (const stripe of stripesOf(record)) {
    const [partial, base] = mergeablePair(record, stripe) ?? [];
    if (!partial || !base || view.isDead(partial) || view.isDead(base)) continue;
    if (hostCount(inSyncOf(record, stripe)) > 1 || record.inSync.includes(base.id)) continue;
    const isWanted = wantedBases(view, record, stripe, 0).length > 0;
    if (!isWanted || partialTarget(view, record, stripe) === null) return base;
  }
  return null;
}

/** Whether a guest or another client has the disk open. Otherwise its partial replica stays on a device that is drained. */
export function hasClient(vm: NamespaceRecord | null, { id }: DiskRecord): boolean {
  if (vm === null || vm.lock.holder === null || vm.lock.use === 'repair') return false;
  return !keptSpare(vm, id) && !dormantObjects(specOf(vm)).includes(diskName(vm, id));
}

/** Whether nobody writes to the disk object, so that a replica which is away can stay in the in-sync set. */
export function isReadOnly(vm: NamespaceRecord | null, { id }: DiskRecord): boolean {
  return vm !== null && vm.lock.use === undefined && isReadOnlyObject(specOf(vm), diskName(vm, id));
}

/** Why the partial replica should go. Null: it stays. `isReplaceable`: another one can be made. */
export function reasonToRemove(
  view: PartialView,
  record: DiskRecord,
  partial: PartialReplica,
  isReplaceable: boolean,
): string | null {
  const inSync = inSyncOf(record, partial.stripe);
  const base = inSync.find(({ id }) => id === partial.base);
  const others = inSync.filter((one) => one !== base);
  if (base !== undefined && others.length === 0) return 'its base is the last replica';
  const staying = others.filter(({ host }) => base === undefined || !view.isStopping(host));
  // A partial replica on another host protects against more than a twin does.
  const isMirrored =
    staying.length > 1 && (hostCount(staying) > 1 || staying[0]?.host === partial.host);
  if (isMirrored || (base !== undefined && !view.isStopping(base.host)))
    return 'new writes have two whole replicas';
  const named = namedComponents(record).find(({ id }) => id === partial.base);
  if (named === undefined) return 'its base has been deleted';
  if (view.isDead(named)) return 'its base is on a dead device';
  const isBeside = staying.length === 1 && staying[0]?.store === partial.store;
  if (isBeside && partialTarget(view, record, partial.stripe) !== null)
    return 'the last whole replica has moved to its device';
  const awayMs = view.awayMs(partial);
  if (awayMs !== null) return awayMs < view.timings.partialDelayMs ? null : 'it is out of reach';
  const device = deviceOf(view.placementHosts(partial.host), partial.store);
  if (device === undefined) return isReplaceable ? 'its device is to be emptied' : null;
  return availableBytesOn(device) > 0 ? null : 'its device is full';
}

function deviceOf(hosts: readonly PlacementHost[], store: StoreId) {
  return hosts.flatMap(devicesAt).find((device) => device.store === store);
}

/** A host without a replica of the stripe, or else another device beside a single replica that stays. Null: there is no place. */
export function partialTarget(
  view: PartialView,
  record: DiskRecord,
  stripe: number,
): Target | null {
  const replicas = componentsOfStripe(record.blueprint, stripe);
  const inSync = inSyncOf(record, stripe);
  const staying = inSync.filter(({ host }) => hostCount(inSync) === 1 || !view.isStopping(host));
  const beside = staying.map(({ host }) => host);
  const sizeBytes = Math.min(minRoomBytes, inSync[0]?.sizeBytes ?? 0);
  const wanted: Wanted = {
    reason: 'partial',
    stripes: replicas.slice(0, 1).map((one) => ({ ...one, sizeBytes })),
    homes: staying.length > 1 ? [] : beside,
    taken: replicas.map(({ host }) => host),
    beside,
    isEligible: ({ host, store }) =>
      replicas.every((one) => one.store !== store) &&
      (beside.includes(host) || !view.isStopping(host)),
  };
  return ifRoom(() => placeSuccessor(view, view.placementHosts(), record, wanted));
}
