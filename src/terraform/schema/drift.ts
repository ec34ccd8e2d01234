// Finds drift by a three-way merge. The cluster reports a setting in its own form: a sorted list, a policy's content for
// its name, a CPU model for `auto`. So the state keeps the user's form for as long as the cluster reports what it did
// right after the apply.

import { isDeepStrictEqual } from 'node:util';
import { isObject, mapItems, valueAt } from './values.ts';

/** `applied` and `before`: the state and the cluster's report after the last apply. Returns the present state. */
export function withDrift(applied: unknown, before: unknown, now: unknown): unknown {
  if (isDeepStrictEqual(before, now)) return applied;
  const all = [applied, before, now];
  const merged = (_: unknown, key: string): unknown =>
    withDrift(valueAt(applied, key), valueAt(before, key), valueAt(now, key));
  if (all.every(isObject)) return mapItems(Object.assign({}, ...all), merged);
  const isBlocks = all.every((one) => Array.isArray(one) && one.every(isObject));
  return isBlocks ? mapItems(now, merged) : now;
}
