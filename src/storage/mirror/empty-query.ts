// Asks replicas of a stripe what is empty on all of them. The ranges are not locked, because they may be many gigabytes and
// requests would queue behind them. Instead a region counts as used if it had a write in flight at any time during the
// query. docs/internals/protocols/disk.md, "Skipping holes".

import { limits } from '../../model/limits.ts';
import type { Range } from '../block/piece-map.ts';
import {
  coveredBytes,
  intersectionOf,
  type Survey,
  unionOf,
  unsurveyed,
} from '../block/range-lists.ts';
import type { DirtyRegions } from './dirty-regions.ts';
import type { Replica } from './replica.ts';
import { toAll } from './to-all.ts';

interface QueryContext {
  readonly gate: { isOpen(): boolean };
  readonly dirty: DirtyRegions;
}

/** Calls back with the number of bytes at the start of the range that are empty. */
export function emptyOnAll(
  context: QueryContext,
  replicas: readonly Replica[],
  range: Range,
  done: (bytes: number) => void,
): void {
  const { offset, length } = range;
  if (length <= 0) return done(0);
  const ask: Ask = (replica, answered) =>
    replica.emptyBytes(offset, length, (bytes) => answered({ end: offset + bytes, used: [] }));
  askAll(context, replicas, ask, ({ end, used }) => {
    const firstUsed = intersectionOf([range], used)[0]?.offset ?? end;
    done(coveredBytes({ end: Math.min(end, firstUsed), used: [] }, range));
  });
}

export function surveyAll(
  context: QueryContext,
  replicas: readonly Replica[],
  ranges: readonly Range[],
  done: (survey: Survey) => void,
): void {
  if (ranges.length === 0) return done(unsurveyed);
  askAll(context, replicas, (replica, answered) => replica.upkeep.survey(ranges, answered), done);
}

type Ask = (replica: Replica, answered: (survey: Survey) => void) => void;

/** Never waits for a replica or for the lease. If either is missing, nothing is known to be empty, and the caller's
 * ordinary request deals with the cause. */
function askAll(
  { gate, dirty }: QueryContext,
  replicas: readonly Replica[],
  ask: Ask,
  done: (survey: Survey) => void,
): void {
  const isPossible = replicas.length > 0 && replicas.every(({ isReady }) => isReady);
  if (!isPossible || !gate.isOpen()) return done(unsurveyed);
  const { regionBytes } = limits;
  const states = replicas.map(({ state }) => state);
  const written: Range[] = [];
  const endWatch = dirty.observe((first, last) =>
    written.push({ offset: first * regionBytes, length: (last + 1 - first) * regionBytes }),
  );
  const answers: Survey[] = [];
  const askOne = (replica: Replica, landed: () => void): void =>
    ask(replica, (answer) => {
      answers.push(answer);
      landed();
    });
  toAll(replicas, askOne, () => {
    endWatch();
    // As for a read: without the lease, another writer may have written since.
    const isValid = gate.isOpen() && replicas.every(({ state }, at) => state === states[at]);
    if (!isValid) return done(unsurveyed);
    const end = Math.min(...answers.map((answer) => answer.end));
    done({ end, used: unionOf([...written, ...answers.flatMap(({ used }) => used)]) });
  });
}
