// Every place that has data of a disk, and the role of each.

import {
  type Component,
  components,
  type DiskRecord,
  type PartialReplica,
  type PlacedPartial,
  type RetiredReplica,
  settledMirrors,
  stripeCount,
  stripeMoveOf,
} from './record.ts';

/**
 * `replica`: a component of the layout. `moving`: the component that one stripe of a replica is moving to. `target`: a
 * component of the target layout, which nobody reads. `retired`: a former replica, kept for blocks that the others may have
 * lost. `partial`: it holds what its base misses. `retiredPartial`: a former partial replica.
 */
export type CopyRole = 'replica' | 'moving' | 'target' | 'retired' | 'retiredPartial' | 'partial';

export interface DiskCopy {
  readonly role: CopyRole;
  readonly component: Component;
}

/** Each component that the record names, once: those of the layouts, then the retired ones, then the partial ones. */
export function copiesOf({ blueprint, next, retired = [], partials = [] }: DiskRecord): DiskCopy[] {
  // Scans call it for each disk, and `flatMap` takes ten times as long.
  const copies: DiskCopy[] = [];
  for (const { stripes } of settledMirrors(blueprint))
    for (const component of stripes) copies.push({ role: 'replica', component });
  const move = stripeMoveOf(blueprint);
  if (move !== null) copies.push({ role: 'moving', component: move.to });
  for (const component of next === undefined ? [] : components(next))
    copies.push({ role: 'target', component });
  for (const component of retired)
    copies.push({ role: isRetiredPartial(component) ? 'retiredPartial' : 'retired', component });
  for (const component of partials) copies.push({ role: 'partial', component });
  return copies;
}

/** The components whose files must be kept, but for those with these roles. */
export function namedComponents(record: DiskRecord, except: readonly CopyRole[] = []): Component[] {
  const named: Component[] = [];
  for (const { role, component } of copiesOf(record))
    if (!except.includes(role)) named.push(component);
  return named;
}

const outsideLayouts: readonly CopyRole[] = ['retired', 'retiredPartial', 'partial'];

/** The components that may grow to their size: those of the layout and of the target layout. */
export function layoutComponents(record: DiskRecord): Component[] {
  return namedComponents(record, outsideLayouts);
}

/** All partial replicas, the oldest first: the retired ones, and then those in use. */
export function placedPartials({
  blueprint,
  partials = [],
  retired = [],
}: DiskRecord): PlacedPartial[] {
  const shape = { stripes: stripeCount(blueprint), stripeBytes: blueprint.stripeBytes };
  const inUse = partials.map(({ id, host, store, sizeBytes, stripe, base, salt }) => {
    const dataBytes = blueprint.mirrors[0]?.stripes[stripe]?.sizeBytes ?? 0;
    return { id, host, store, sizeBytes, stripe, ...shape, partial: { base, salt, dataBytes } };
  });
  return [...retired.filter(isRetiredPartial), ...inUse];
}

export function isRetiredPartial(one: RetiredReplica): one is RetiredReplica & PlacedPartial {
  return one.partial !== undefined;
}

/** The stripe's complete partial replica and its base, which together can replace the in-sync replicas. Null: it has none. */
export function mergeablePair(
  record: DiskRecord,
  stripe: number,
): readonly [partial: PartialReplica, base: Component] | null {
  const partial = record.partials?.find((one) => one.stripe === stripe && one.isComplete);
  const base = partial && namedComponents(record).find(({ id }) => id === partial.base);
  return partial && base ? [partial, base] : null;
}
