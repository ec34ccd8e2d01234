// The changes of a disk's record that concern its partial replicas. Each function returns the new record, and `current`
// itself if the change is made already. Null: it cannot be made any more.

import type { ComponentId } from '../../../model/ids.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type Fence,
  type PartialReplica,
  type UpToDate,
  withPartials,
} from '../../../model/record.ts';
import { partialBytes } from '../../mirror/partial/partial-copy.ts';
import { assertFence } from '../record-steps.ts';
import { asComponent, released, withUpToDate } from '../retire-steps.ts';

/** Names a partial replica that holds nothing yet. */
export function withPartial(
  current: DiskRecord,
  fence: Fence,
  added: PartialReplica,
): DiskRecord | null {
  assertFence(current, fence);
  const { partials = [], blueprint } = current;
  if (partials.some(({ id }) => id === added.id)) return current;
  const base = blueprint.mirrors
    .map(({ stripes }) => stripes[added.stripe])
    .find((one) => one?.id === added.base);
  if (base === undefined || partialBytes(base.sizeBytes) !== added.sizeBytes) return null;
  if (partials.some(({ stripe }) => stripe === added.stripe)) return null;
  return withPartials(current, [...partials, added]);
}

/** Replaces the entry of the partial replica. */
export function withPartialAs(
  current: DiskRecord,
  fence: Fence,
  changed: PartialReplica,
): DiskRecord | null {
  assertFence(current, fence);
  const { partials = [] } = current;
  if (!partials.some(({ id }) => id === changed.id)) return null;
  return withPartials(
    current,
    partials.map((one) => (one.id === changed.id ? changed : one)),
  );
}

export function withoutPartial(current: DiskRecord, fence: Fence, gone: ComponentId): DiskRecord {
  assertFence(current, fence);
  const { partials = [] } = current;
  const kept = partials.filter(({ id }) => id !== gone);
  return kept.length === partials.length ? current : withPartials(current, kept);
}

/** The base has got all of the partial replica, and takes the place of `lost` in the in-sync set. A retired base also
 * takes the first one's place in the layout. `upToDate`: those of `lost` that miss nothing, because the disk has no client. */
export function merged(
  current: DiskRecord,
  fence: Fence,
  partial: PartialReplica,
  lost: readonly ComponentId[],
  upToDate: readonly UpToDate[],
): DiskRecord | null {
  assertFence(current, fence);
  const { blueprint, inSync, partials = [], retired = [] } = current;
  if (!partials.some(({ id, isComplete }) => id === partial.id && isComplete))
    return inSync.includes(partial.base) ? current : null;
  const next = {
    ...withUpToDate(withoutPartial(current, fence, partial.id), []),
    inSync: [...inSync.filter((id) => !lost.includes(id)), partial.base],
  };
  // Not `withUpToDate`: a replica that leaves the layout here is not named again until it has been retired.
  const all = [...(current.upToDate ?? []).filter(({ id }) => id !== partial.base), ...upToDate];
  const listed = all.length > 0 && { upToDate: all };
  if (components(blueprint).some(({ id }) => id === partial.base)) return { ...next, ...listed };
  const base = retired.find(({ id }) => id === partial.base);
  if (base === undefined || !components(blueprint).some(({ id }) => id === lost[0])) return null;
  const swap = (one: Component): Component => (one.id === lost[0] ? asComponent(base) : one);
  const mirrors = blueprint.mirrors.map(({ stripes }) => ({ stripes: stripes.map(swap) }));
  return { ...released({ ...next, blueprint: { ...blueprint, mirrors } }, [base.id]), ...listed };
}
