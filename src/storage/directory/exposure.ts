// What the loss of one more host or device would cost a VM. It reads only the records' actual voters and replicas, so
// it does not matter which mechanism has put them there.

import { mergeablePair } from '../../model/disk-copies.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import {
  type Component,
  type DiskRecord,
  groupsOf,
  majority,
  type NamespaceRecord,
} from '../../model/record.ts';
import { type Exposure, failureCosts, type StripeSources } from '../../model/redundancy.ts';
import { isScratch, specOf } from '../../model/vm/vm.ts';
import type { StoreReachable } from './accessibility.ts';

export interface ExposureView {
  readonly isReachable: StoreReachable;
  /** The store is out of reach, and known not to return. */
  readonly isDead: (host: HostId, store: StoreId) => boolean;
  /** By the last report of its host, the store has failed or is gone. */
  readonly hasFailed: (host: HostId, store: StoreId) => boolean;
}

type Failure = Pick<Exposure, 'host' | 'store'>;

/** One entry for each failure that costs anything, with its worst cost. Objects whose policy tolerates no failure are left out,
 * unless `withUnmirrored` is set. */
export function exposuresOf(
  vm: NamespaceRecord,
  disks: readonly DiskRecord[],
  view: ExposureView,
  withUnmirrored = false,
): Exposure[] {
  const all: Exposure[] = [];
  for (const record of [vm, ...lastingDisks(vm, disks)]) {
    if (record.policy.failuresToTolerate === 0 && !withUnmirrored) continue;
    if (vm.optional?.includes(record.id) !== true) all.push(...ofVotes(record, view));
    if (record.kind !== 'disk') continue;
    const stripes = record.blueprint.mirrors[0]?.stripes.length ?? 0;
    for (let stripe = 0; stripe < stripes; stripe += 1) all.push(...ofStripe(record, stripe, view));
  }
  return all.length === 0 ? all : worstOf(all);
}

export function stripeSourcesOf(
  vm: NamespaceRecord,
  disks: readonly DiskRecord[],
  view: ExposureView,
): StripeSources[] {
  return lastingDisks(vm, disks).flatMap((record) =>
    (record.blueprint.mirrors[0]?.stripes ?? []).map((_, stripe) => ({
      disk: record.name,
      sources: sourcesOf(record, stripe, view).map((parts) => ({
        hosts: parts.map(({ host }) => host),
        isReachable: parts.every(({ host, store }) => view.isReachable(host, store)),
      })),
    })),
  );
}

/** A scratch disk is made anew at each start, so it has no data to lose. */
function lastingDisks(vm: NamespaceRecord, disks: readonly DiskRecord[]): DiskRecord[] {
  const isScratchDisk = ({ name }: DiskRecord): boolean =>
    specOf(vm).disks?.some((it) => it.name === name && isScratch(it)) === true;
  return disks.filter((it) => it.policy.failuresToTolerate > 0 || !isScratchDisk(it));
}

/** A host keeps its votes on its main device, so the loss of either takes them. */
function ofVotes(record: NamespaceRecord | DiskRecord, { isReachable }: ExposureView): Exposure[] {
  const all: Exposure[] = [];
  for (const group of groupsOf(record)) {
    const present = group.filter(({ host, store }) => isReachable(host, store));
    if (present.length !== majority(group.length)) continue;
    for (const { host, store } of present)
      for (const one of [null, store]) all.push({ host, store: one, cost: 'stopped', awaited: [] });
  }
  return all;
}

function ofStripe(record: DiskRecord, stripe: number, view: ExposureView): Exposure[] {
  const isHere = ({ host, store }: Component): boolean => view.isReachable(host, store);
  const serving = record.blueprint.mirrors
    .map(({ stripes }) => stripes[stripe] as Component)
    .filter((one) => record.inSync.includes(one.id) && isHere(one));
  const [first] = serving;
  if (first === undefined || serving.some(({ host }) => host !== first.host)) return [];
  const sources = sourcesOf(record, stripe, view);
  // A base that has left together with its writer fits only if that had no write in flight.
  const unproven = record.partials?.find((one) => one.stripe === stripe && one.proof !== undefined);
  const isCertain = ([one]: readonly Component[]): boolean => one !== unproven;
  return [null, first.store].flatMap((store): Exposure[] => {
    const failure = { host: first.host, store };
    const left = sources.filter((parts) => !parts.some((one) => takes(failure, one)));
    if (left.some((parts) => parts.every(isHere) && isCertain(parts))) return [];
    if (left.length === 0) return [{ ...failure, cost: 'lost', awaited: [] }];
    const awaited = left.flatMap((parts) => parts.flatMap((one) => (isHere(one) ? [] : one.host)));
    const doubt = !left.some(isCertain) && ({ mayNeedRecovery: true } as const);
    return [{ ...failure, cost: 'unavailable', awaited, ...doubt }];
  });
}

/** Each source has every flushed write of the stripe: a current replica, or a partial replica with its base. */
function sourcesOf(
  record: DiskRecord,
  stripe: number,
  view: ExposureView,
): (readonly Component[])[] {
  const { blueprint, inSync, retired = [], upToDate = [] } = record;
  const isCurrent = ({ id }: Component): boolean =>
    inSync.includes(id) || upToDate.some((one) => one.id === id);
  const replicas = [
    ...blueprint.mirrors.map(({ stripes }) => stripes[stripe] as Component),
    ...retired.filter((one) => one.stripe === stripe),
  ];
  const whole = replicas.filter(isCurrent).map((one) => [one]);
  const pair = mergeablePair(record, stripe);
  const isSound = pair?.every(({ host, store }) => !view.hasFailed(host, store));
  return (pair !== null && isSound ? [...whole, pair] : whole).filter((parts) =>
    parts.every(({ host, store }) => !view.isDead(host, store)),
  );
}

function takes(failure: Failure, { host, store }: Component): boolean {
  return failure.host === host && (failure.store ?? store) === store;
}

function worstOf(all: readonly Exposure[]): Exposure[] {
  const worst: Exposure[] = [];
  const rank = ({ cost }: Exposure): number => failureCosts.indexOf(cost);
  for (const one of all) {
    const at = worst.findIndex(({ host, store }) => host === one.host && store === one.store);
    const known = at < 0 ? undefined : worst[at];
    if (known === undefined) worst.push(one);
    else if (rank(one) < rank(known)) worst[at] = one;
    else if (one.cost === known.cost && one.cost === 'unavailable')
      worst[at] = { ...known, ...one, awaited: [...new Set([...known.awaited, ...one.awaited])] };
  }
  return worst;
}
