// The changes of a disk's record that retire, release and reinstate replicas. Each function returns the new record.
// docs/internals/protocols/retired-replicas.md.

import { isRetiredPartial, namedComponents, placedPartials } from '../../model/disk-copies.ts';
import type { ComponentId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import {
  type Component,
  components,
  type DiskRecord,
  isSameStripe,
  isUnopenable,
  type PlacedComponent,
  placedComponents,
  type RetiredReplica,
  type UpToDate,
  withPartials,
} from '../../model/record.ts';

/** Bounds the size of a record whose rebuilds fail again and again. */
const maxRetiredPerStripe = 8;

/** Completes a change from `before` to `after`: each component that the change drops from a layout is retired. */
export function retaining(before: DiskRecord, after: DiskRecord): DiskRecord {
  if (before.blueprint === after.blueprint && before.next === after.next) return after;
  const named = new Set(namedComponents(after).map(({ id }) => id));
  const isDropped = ({ id }: Component): boolean => !named.has(id);
  const target = before.next === undefined ? [] : placedComponents(before.next);
  const left = placedComponents(before.blueprint).filter(isDropped);
  const aborted = target.filter(isDropped);
  if (left.length + aborted.length === 0) return after;
  const earlier = after.retired ?? [];
  const isSwap = components(after.blueprint).some(({ id }) => id === target[0]?.id);
  // The marks and versions of a new layout say nothing about the replicas of the old one.
  if (isSwap)
    return withRetired(withUpToDate(after, []), capped([...earlier.map(untracked), ...left]));
  const needless = isMoveGivenUp(before, after, left) && ({ isInTheWay: true } as const);
  const tracked = left.map((one): RetiredReplica => ({ ...one, isTracked: true, ...needless }));
  const abandoned = aborted.map((one): RetiredReplica => ({ ...one, isAbandoned: true }));
  return withRetired(after, capped([...earlier, ...tracked, ...abandoned]));
}

/** Completes a change likewise: each partial replica that the change drops is retired. Its disk need not be healthy for its
 * release, because its successor or a rebuild may need the space. */
export function retainingPartials(before: DiskRecord, after: DiskRecord): DiskRecord {
  if (before.partials === undefined || before.partials === after.partials) return after;
  const isDropped = ({ id }: Component): boolean =>
    before.partials?.some((one) => one.id === id) === true &&
    after.partials?.some((one) => one.id === id) !== true;
  const dropped = placedPartials(before)
    .filter(isDropped)
    .map((one): RetiredReplica => ({ ...one, isInTheWay: true }));
  if (dropped.length === 0) return after;
  return withRetired(after, capped([...(after.retired ?? []), ...dropped]));
}

/** Whether the change only removes the newest mirror, which is surplus and incomplete. The next attempt needs its space. */
function isMoveGivenUp(before: DiskRecord, after: DiskRecord, left: readonly Component[]): boolean {
  const { blueprint, inSync, policy, upToDate = [], partials = [] } = before;
  const { length } = after.blueprint.mirrors;
  if (length !== blueprint.mirrors.length - 1 || length < replicaCount(policy)) return false;
  const isNewest = ({ id }: Component): boolean =>
    blueprint.mirrors[length]?.stripes.some((one) => one.id === id) === true;
  const isReliedOn = ({ id }: Component): boolean =>
    upToDate.some((one) => one.id === id) || partials.some(({ base }) => base === id);
  const isIncomplete = left.some(({ id }) => !inSync.includes(id));
  return isIncomplete && left.every((one) => isNewest(one) && !isReliedOn(one));
}

/** Drops these retired replicas, so that their hosts delete them. */
export function released(current: DiskRecord, gone: readonly ComponentId[]): DiskRecord {
  const { retired = [] } = current;
  const kept = retired.filter(({ id }) => !gone.includes(id));
  return kept.length === retired.length ? current : withRetired(current, kept);
}

/** Lets the in-sync replicas clear the marks that they have kept for these retired replicas. */
export function withoutTracking(current: DiskRecord, ids: readonly ComponentId[]): DiskRecord {
  return edited(current, ids, untracked);
}

export function markedInTheWay(current: DiskRecord, ids: readonly ComponentId[]): DiskRecord {
  return edited(current, ids, (one) => ({ ...one, isInTheWay: true }));
}

/** Replaces the list of up-to-date replicas. Of two entries for a component, the later one counts. */
export function withUpToDate(current: DiskRecord, all: readonly UpToDate[]): DiskRecord {
  const { upToDate: _, ...rest } = current;
  const named = new Set(namedComponents(current).map(({ id }) => id));
  const unique = new Map(all.filter(({ id }) => named.has(id)).map((one) => [one.id, one]));
  return unique.size === 0 ? rest : { ...rest, upToDate: [...unique.values()] };
}

/**
 * Makes these components, one for each stripe, the disk's only replica. Null: one of them is neither in sync nor up to date.
 *
 * All others are retired, because repair has raised their versions, which would make the chosen ones look rolled back.
 * The higher fence stops a writer that still uses them.
 */
export function reinstated(
  current: DiskRecord,
  chosen: readonly PlacedComponent[],
): DiskRecord | null {
  const {
    next: _,
    upToDate = [],
    unreadable,
    acceptFrom: _consent,
    ...rest
  } = withPartials(current, []);
  const inSync = chosen.map(({ id }) => id);
  const isCurrent = (id: ComponentId): boolean =>
    current.inSync.includes(id) || upToDate.some((one) => one.id === id);
  if (!inSync.every(isCurrent)) return null;
  const stripes = chosen.map(asComponent);
  const changed: DiskRecord = {
    ...rest,
    ...(unreadable && !isUnopenable(current) && { unreadable }),
    blueprint: { ...current.blueprint, mirrors: [{ stripes }] },
    inSync,
    fence: { ...current.fence, open: current.fence.open + 1 },
  };
  // Those that were in sync have missed nothing either, and must have the version that their successor needed.
  const former = placedComponents(current.blueprint).flatMap(({ id, stripe }): UpToDate[] => {
    const version = upToDate.find((one) => one.id === inSync[stripe])?.version;
    return version !== undefined && current.inSync.includes(id) ? [{ id, version }] : [];
  });
  const others = [...upToDate, ...former].filter(({ id }) => !inSync.includes(id));
  return withUpToDate(retaining(current, released(changed, inSync)), others);
}

function withRetired(current: DiskRecord, retired: readonly RetiredReplica[]): DiskRecord {
  const { retired: _, ...rest } = current;
  const next = retired.length === 0 ? rest : { ...rest, retired };
  return withUpToDate(next, current.upToDate ?? []);
}

function edited(
  current: DiskRecord,
  ids: readonly ComponentId[],
  edit: (one: RetiredReplica) => RetiredReplica,
): DiskRecord {
  const { retired = [] } = current;
  if (!retired.some(({ id }) => ids.includes(id))) return current;
  return { ...current, retired: retired.map((one) => (ids.includes(one.id) ? edit(one) : one)) };
}

export function asComponent(replica: RetiredReplica): Component {
  const { stripe: _stripe, stripes: _stripes, stripeBytes: _bytes, ...rest } = replica;
  const {
    isTracked: _tracked,
    isInTheWay: _inTheWay,
    isAbandoned: _abandoned,
    ...component
  } = rest;
  return component;
}

function untracked({ isTracked: _, ...rest }: RetiredReplica): RetiredReplica {
  return rest;
}

/** Drops the oldest untracked replica of a stripe that has too many, or else one from the middle: the first ones were
 * whole, and the last ones have the newest writes. Partial replicas are counted apart, so they displace no whole one. */
function capped(all: readonly RetiredReplica[]): RetiredReplica[] {
  const kept: RetiredReplica[] = [];
  for (const one of all) {
    const peers = kept.filter(
      (other) => isSameStripe(one, other) && isRetiredPartial(one) === isRetiredPartial(other),
    );
    const oldest = peers.find((other) => !other.isTracked && !isRetiredPartial(other));
    const victim = oldest ?? peers[maxRetiredPerStripe / 2];
    if (victim !== undefined && peers.length >= maxRetiredPerStripe)
      kept.splice(kept.indexOf(victim), 1);
    kept.push(one);
  }
  return kept;
}
