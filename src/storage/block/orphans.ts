// Detects orphans: components that no record of their disk will ever name again. The decision needs only the last known
// record, because a host that was offline may have missed both the record that added a component and the one that
// dropped it.

import { namedComponents } from '../../model/disk-copies.ts';
import type { ComponentId, ObjectId } from '../../model/ids.ts';
import { objectId } from '../../model/ids.ts';
import {
  compareFences,
  type DiskRecord,
  type Fence,
  type ObjectRecord,
} from '../../model/record.ts';

/** Returns the name suffix for a component that is created while its disk is open. The fence and the count make it
 * unique. */
export function nameSuffix({ epoch, open }: Fence, count: number): string {
  return `e${epoch}o${open}n${count}`;
}

/** Partial replicas are created beside a writer's other components, so their counts prove nothing. */
export function partialSuffix(suffix: string): string {
  return `${suffix}p`;
}

/**
 * The fence of the open that created the component, and its sequence number there. That of a partial replica is NaN, and so
 * neither before nor after any other. Null: it was created with the disk.
 */
function origin(component: ComponentId): { readonly by: Fence; readonly count: number } | null {
  const [, epoch, open, count, partial] = /\.e(\d+)o(\d+)n(\d+)(p?)$/.exec(component) ?? [];
  if (epoch === undefined) return null;
  return {
    by: { epoch: Number(epoch) as Fence['epoch'], open: Number(open) },
    count: partial === '' ? Number(count) : Number.NaN,
  };
}

/**
 * Whether no record names the component, now or ever again. That is certain if `record` does not name it, and one of
 * these is true: the previous record named it; it was created with the disk; it was created under an older fence than
 * the record's; or it was created under the same fence, before a component that the record names.
 *
 * The reasons: no change is committed under an older fence; a component that one record drops is in no later one; and a
 * writer creates components one after the other, and names each only once it exists.
 */
export function isOrphan(
  component: ComponentId,
  record: DiskRecord,
  previous: ObjectRecord | null,
): boolean {
  const names = (one: DiskRecord) => namedComponents(one).some(({ id }) => id === component);
  if (names(record)) return false;
  if (previous?.kind === 'disk' && names(previous)) return true;
  const made = origin(component);
  if (made === null) return true;
  const order = compareFences(made.by, record.fence);
  if (order !== 0) return order < 0;
  return namedComponents(record).some(({ id }) => {
    const named = origin(id);
    return named !== null && compareFences(named.by, made.by) === 0 && named.count > made.count;
  });
}

/** Whether the component was created under an older fence, and so counts as an orphan unless a record names it. */
export function predates(component: ComponentId, fence: Fence): boolean {
  const made = origin(component);
  return made === null || compareFences(made.by, fence) < 0;
}

/** Names of components begin with their object's. */
export function objectOf(component: ComponentId): ObjectId {
  return objectId(component.slice(0, component.indexOf('.')));
}
