// Asks replicas of a stripe how much of a range is empty on all of them. The range is not locked, because it may be many
// gigabytes and requests would queue behind it. Instead the answer ends at the first region that had a write in flight
// at any time during the query. docs/internals/protocols/disk.md, "Skipping holes".

import { limits } from '../../model/limits.ts';
import type { Range } from '../block/piece-map.ts';
import type { DirtyRegions } from './dirty-regions.ts';
import type { Replica } from './replica.ts';

interface QueryContext {
  readonly gate: { isOpen(): boolean };
  readonly dirty: DirtyRegions;
}

/** Never waits for a replica or for the lease. If either is missing, nothing is known to be empty, and the caller's
 * ordinary request deals with the cause. */
export function emptyOnAll(
  { gate, dirty }: QueryContext,
  replicas: readonly Replica[],
  { offset, length }: Range,
  done: (bytes: number) => void,
): void {
  const isPossible = replicas.length > 0 && replicas.every(({ isReady }) => isReady);
  if (length <= 0 || !isPossible || !gate.isOpen()) return done(0);
  const { regionBytes } = limits;
  const states = replicas.map(({ state }) => state);
  const firstWritten = dirty.watch(Math.floor(offset / regionBytes));
  let least = length;
  let missing = replicas.length;
  for (const replica of replicas) {
    replica.emptyBytes(offset, length, (bytes) => {
      least = Math.min(least, bytes);
      missing -= 1;
      if (missing > 0) return;
      const untouched = Math.max(0, firstWritten() * regionBytes - offset);
      // As for a read: without the lease, another writer may have written since.
      const isValid = gate.isOpen() && replicas.every(({ state }, at) => state === states[at]);
      done(isValid ? Math.min(least, untouched) : 0);
    });
  }
}
