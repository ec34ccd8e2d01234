// Tells, by what is known of a disk's record, whether a component on a host may still be of use. A host that was away
// may have heard neither when a component came into use nor when it went out of use.

import type { ComponentId, ObjectId } from '../../model/ids.ts';
import { objectId } from '../../model/ids.ts';
import {
  allComponents,
  compareFences,
  type DiskRecord,
  type Fence,
  type ObjectRecord,
} from '../../model/record.ts';

/** Returns the suffix of a component's name, if the component is made while its disk is open. No opening gives one
 * twice. */
export function nameSuffix({ epoch, open }: Fence, count: number): string {
  return `e${epoch}o${open}n${count}`;
}

/** The opening that made the component, and the component's number there. Null: it was made with the disk. */
function origin(component: ComponentId): { readonly by: Fence; readonly count: number } | null {
  const [, epoch, open, count] = /\.e(\d+)o(\d+)n(\d+)$/.exec(component) ?? [];
  if (epoch === undefined) return null;
  return {
    by: { epoch: Number(epoch) as Fence['epoch'], open: Number(open) },
    count: Number(count),
  };
}

/**
 * Whether no record names the component, now or ever again. That is certain if `record` does not name it, and one of
 * these is true: the previous record named it; it was made with the disk; it was made by an older opening than the
 * record's; or it was made by the same opening, before something that the record names.
 *
 * The reasons: no change is committed under an older fence; what a record does not name any more, no later one names;
 * and an opening makes one thing after the other, and names each only once it is made.
 */
export function isLeftover(
  component: ComponentId,
  record: DiskRecord,
  previous: ObjectRecord | null,
): boolean {
  const names = (one: DiskRecord) => allComponents(one).some(({ id }) => id === component);
  if (names(record)) return false;
  if (previous?.kind === 'disk' && names(previous)) return true;
  const made = origin(component);
  if (made === null) return true;
  const order = compareFences(made.by, record.fence);
  if (order !== 0) return order < 0;
  return allComponents(record).some(({ id }) => {
    const named = origin(id);
    return named !== null && compareFences(named.by, made.by) === 0 && named.count > made.count;
  });
}

/** Names of components begin with their object's. */
export function objectOf(component: ComponentId): ObjectId {
  return objectId(component.slice(0, component.indexOf('.')));
}
