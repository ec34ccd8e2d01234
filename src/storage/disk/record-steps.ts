// The changes that a disk's writer makes to the disk's record. Each function returns the new record. It throws `fenced`
// if the record has another fence than the writer's own, so that a fenced writer changes nothing.

import { HoldfastError } from '../../model/errors.ts';
import type { ComponentId, Epoch } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import {
  type Blueprint,
  type Component,
  compareFences,
  components,
  type DiskRecord,
  type Fence,
  stripeMoveOf,
  stripeSizeBytes,
  underPolicy,
  type Voter,
  withPartials,
} from '../../model/record.ts';
import { withUpToDate } from './retire-steps.ts';

/** Opens the disk under this epoch, with the next fence. Throws `fenced` if a newer epoch has opened the disk. Drops
 * the target layout, if an earlier writer was filling one. */
export function opened(current: DiskRecord, epoch: Epoch): DiskRecord {
  if (current.fence.epoch > epoch) throw fenced(current);
  const open = current.fence.epoch === epoch ? current.fence.open + 1 : 1;
  return { ...withoutNext(current), fence: { epoch, open } };
}

/** Removes these components from the in-sync set. */
export function without(
  current: DiskRecord,
  fence: Fence,
  gone: ReadonlySet<ComponentId>,
): DiskRecord {
  assertFence(current, fence);
  return { ...current, inSync: current.inSync.filter((id) => !gone.has(id)) };
}

/** Adds the component to the in-sync set. Returns `current` itself if the component is no longer part of the layout
 * (after a swap that this writer has not seen yet). */
export function joined(current: DiskRecord, fence: Fence, component: ComponentId): DiskRecord {
  assertFence(current, fence);
  if (!components(current.blueprint).some(({ id }) => id === component)) return current;
  const others = current.inSync.filter((id) => id !== component);
  const upToDate = (current.upToDate ?? []).filter(({ id }) => id !== component);
  return withUpToDate({ ...current, inSync: [...others, component] }, upToDate);
}

/** Whether the component's host has yet to get its vote back. In sync without it, the replica would promise a failover that
 * the voters cannot grant (docs/internals/protocols/vote-retreat.md). */
export function awaitsVote({ retreat, voters, inSync }: DiskRecord, one: Component): boolean {
  if (retreat?.isOneSided !== true || inSync.includes(one.id)) return false;
  const isHere = ({ host }: Voter): boolean => host === one.host;
  return retreat.home.some(isHere) && !voters.some(isHere);
}

/** Puts `added` in the place of `old`. Returns `current` itself if `added` is there already. Null: `old` is in sync, or
 * is not there, so this cannot be done any more. */
export function replaced(
  current: DiskRecord,
  fence: Fence,
  old: ComponentId,
  added: Component,
): DiskRecord | null {
  assertFence(current, fence);
  const named = components(current.blueprint).map(({ id }) => id);
  if (named.includes(added.id)) return current;
  if (!named.includes(old) || current.inSync.includes(old)) return null;
  const former = components(current.blueprint).find(({ id }) => id === old);
  if (added.sizeBytes < (former?.sizeBytes ?? 0)) return null; // the disk has grown meanwhile
  const mirrors = current.blueprint.mirrors.map(({ stripes }) => ({
    stripes: stripes.map((component) => (component.id === old ? added : component)),
  }));
  return { ...current, blueprint: { ...current.blueprint, mirrors } };
}

/** Adds a mirror of components that hold nothing yet and are not in sync. Returns `current` itself if the mirror is
 * there already. Null: the layout has another number of stripes by now. */
export function withMirror(
  current: DiskRecord,
  fence: Fence,
  stripes: readonly Component[],
): DiskRecord | null {
  assertFence(current, fence);
  const { blueprint } = current;
  const named = new Set(components(blueprint).map(({ id }) => id));
  if (stripes.every(({ id }) => named.has(id))) return current;
  if (blueprint.mirrors[0]?.stripes.length !== stripes.length) return null;
  if (stripes.some(({ id }) => named.has(id))) return null;
  if (!isLargeEnough(stripes, blueprint, current)) return null;
  return {
    ...current,
    blueprint: { ...blueprint, mirrors: [...blueprint.mirrors, { stripes }] },
  };
}

/** Adds a mirror that has `added`, which holds nothing yet, in the place of `old`, and shares all other components with the
 * mirror of `old`. Returns `current` itself if `added` is there already. Null: `old` is not there or has grown, or
 * another stripe is moving. */
export function withSuccessor(
  current: DiskRecord,
  fence: Fence,
  old: ComponentId,
  added: Component,
): DiskRecord | null {
  assertFence(current, fence);
  const { blueprint } = current;
  const all = components(blueprint);
  if (all.some(({ id }) => id === added.id)) return current;
  const former = all.find(({ id }) => id === old);
  const mirror = blueprint.mirrors.find(({ stripes }) => stripes.some(({ id }) => id === old));
  if (former === undefined || mirror === undefined || stripeMoveOf(blueprint) !== null) return null;
  if (added.host !== former.host || added.sizeBytes < former.sizeBytes) return null;
  const stripes = mirror.stripes.map((one) => (one.id === old ? added : one));
  return { ...current, blueprint: { ...blueprint, mirrors: [...blueprint.mirrors, { stripes }] } };
}

/**
 * Removes the mirror of these components. Returns `current` itself if it is gone already. Null: a stripe would be left
 * without an in-sync replica, or the policy, which may have changed since this was decided, asks for the mirror.
 *
 * The layout loses exactly the components in `gone`, because the writer goes on using all others. While a stripe moves, only
 * one of its two components can go.
 */
export function withoutMirror(
  current: DiskRecord,
  fence: Fence,
  gone: ReadonlySet<ComponentId>,
): DiskRecord | null {
  assertFence(current, fence);
  const { blueprint } = current;
  const mirrors = blueprint.mirrors.filter(
    ({ stripes }) => !stripes.some(({ id }) => gone.has(id)),
  );
  if (mirrors.length === blueprint.mirrors.length) return current;
  const inSync = current.inSync.filter((id) => !gone.has(id));
  const move = stripeMoveOf(blueprint);
  // Twins count as one replica, so one of them is spare under any policy.
  const areTwins = new Set(components(blueprint).map(({ host }) => host)).size === 1;
  const isSpare =
    move === null
      ? mirrors.length >= (areTwins ? 1 : replicaCount(current.policy))
      : gone.size === 1 && (gone.has(move.from.id) || gone.has(move.to.id));
  const isExact =
    components(blueprint).length - components({ ...blueprint, mirrors }).length === gone.size;
  return isSpare && isExact && isEveryStripeInSync(mirrors, inSync)
    ? { ...current, blueprint: { ...blueprint, mirrors }, inSync }
    : null;
}

/** Names `next` as the layout to be filled. Null: the record names another one. */
export function withTarget(current: DiskRecord, fence: Fence, next: Blueprint): DiskRecord | null {
  assertFence(current, fence);
  if (current.next !== undefined) return isSameLayout(current.next, next) ? current : null;
  if (!next.mirrors.every(({ stripes }) => isLargeEnough(stripes, next, current))) return null;
  return { ...current, next };
}

/** Returns `current` itself if it names `next` as the layout to be filled. Null: `next` was aborted. */
export function requireTarget(
  current: DiskRecord,
  fence: Fence,
  next: Blueprint,
): DiskRecord | null {
  assertFence(current, fence);
  return current.next !== undefined && isSameLayout(current.next, next) ? current : null;
}

/** Aborts the change to `next`. Returns `current` itself if it does not name `next` any more. */
export function withoutTarget(current: DiskRecord, fence: Fence, next: Blueprint): DiskRecord {
  assertFence(current, fence);
  if (current.next === undefined || !isSameLayout(current.next, next)) return current;
  return withoutNext(current);
}

/**
 * Makes `next` the disk's layout, with these of its components in sync. Returns `current` itself if that is done
 * already. Null: `next` was aborted, one of its stripes would have no in-sync replica, or the policy, which may have
 * changed since, asks for replicas that the current layout has and `next` has not.
 */
export function swapped(
  current: DiskRecord,
  fence: Fence,
  next: Blueprint,
  inSync: readonly ComponentId[],
): DiskRecord | null {
  assertFence(current, fence);
  if (isSameLayout(current.blueprint, next)) return current;
  if (current.next === undefined || !isSameLayout(current.next, next)) return null;
  if (!isEveryStripeInSync(next.mirrors, inSync)) return null;
  const { policy, blueprint: present } = current;
  const wanted = Math.min(replicaCount(policy), present.mirrors.length);
  if (next.mirrors.length < wanted) return null;
  const blueprint = underPolicy(next, current.policy);
  return withPartials({ ...withoutNext(current), blueprint, inSync }, []);
}

/** Gives the disk and its components a larger size. Returns `current` itself if it has that. Null: a target layout is
 * being filled, or an in-sync component has not `reserved` the space. */
export function grown(
  current: DiskRecord,
  fence: Fence,
  growth: {
    readonly sizeBytes: number;
    readonly reserved: ReadonlySet<ComponentId>;
    readonly isOvercommitted: boolean;
  },
): DiskRecord | null {
  assertFence(current, fence);
  const { sizeBytes, reserved, isOvercommitted } = growth;
  const { blueprint, next, inSync } = current;
  if (current.sizeBytes >= sizeBytes) return current;
  if (next !== undefined || !inSync.every((id) => reserved.has(id))) return null;
  const mirrors = blueprint.mirrors.map(({ stripes }) => ({
    stripes: stripes.map((one, stripe): Component => {
      const bytes = stripeSizeBytes(sizeBytes, blueprint.stripeBytes, stripes.length, stripe);
      return bytes > one.sizeBytes ? { ...one, sizeBytes: bytes, grown: true } : one;
    }),
  }));
  const overcommitted = isOvercommitted ? ({ overcommitted: true } as const) : {};
  // A partial replica cannot grow, because its bitmaps lie behind its data.
  const kept = withPartials(current, []);
  return { ...kept, sizeBytes, blueprint: { ...blueprint, mirrors }, ...overcommitted };
}

/** False for components that were planned before the disk grew. */
function isLargeEnough(
  stripes: readonly Component[],
  { stripeBytes }: Blueprint,
  { sizeBytes }: DiskRecord,
): boolean {
  return stripes.every(
    (one, stripe) =>
      one.sizeBytes >= stripeSizeBytes(sizeBytes, stripeBytes, stripes.length, stripe),
  );
}

function withoutNext(current: DiskRecord): DiskRecord {
  const { next: _, ...rest } = current;
  return rest;
}

/** No component name is used twice, so one common name identifies the layout. */
function isSameLayout(a: Blueprint, b: Blueprint): boolean {
  const names = new Set(components(a).map(({ id }) => id));
  return components(b).some(({ id }) => names.has(id));
}

function isEveryStripeInSync(
  mirrors: Blueprint['mirrors'],
  inSync: readonly ComponentId[],
): boolean {
  const width = mirrors[0]?.stripes.length ?? 0;
  const isInSyncSet = (stripe: number) =>
    mirrors.some(({ stripes }) => inSync.some((id) => id === stripes[stripe]?.id));
  return width > 0 && Array.from({ length: width }, (_, stripe) => stripe).every(isInSyncSet);
}

export function assertFence(current: DiskRecord, fence: Fence): void {
  if (compareFences(current.fence, fence) !== 0) throw fenced(current);
}

function fenced({ id, fence }: DiskRecord): HoldfastError {
  return new HoldfastError(
    'fenced',
    `Disk object ${id} has been opened with fence ${fence.epoch}.${fence.open}`,
  );
}
