// The last step of a resync. The marks say what a replica has missed, but a mark can be lost with its file, and a replica
// can come back older than it left. So before it joins, it gets each block whose checksum differs from the source's.

import { limits } from '../../../model/limits.ts';
import { pause } from '../../../ports/clock.ts';
import { knownBad } from '../../block/entries.ts';
import { joined } from '../../block/piece-map.ts';
import type { Replica } from '../replica.ts';
import { compare, type DifferingBlock } from './comparison.ts';
import { copyRanges } from './range-copy.ts';
import type { JobOptions, RepairBudget } from './repair-budget.ts';
import type { Stripe } from './stripe.ts';

const retryMs = 200;
const maxBlocks = limits.regionBytes / limits.blockBytes;

/** Resolves to the bytes that had wrong content, or null once the resync is no longer wanted. Does nothing in format 1. */
export async function copyUnmarked(
  stripe: Stripe,
  target: Replica,
  budget: RepairBudget,
  job: JobOptions,
): Promise<number | null> {
  const { isWanted } = job;
  let isOver = false;
  let wrongBytes = 0;
  let areMarksWrong = target.facts.doubts.hasGoneBack === true;
  let hasSpared = false;
  const turn = budget.addJob({ ...job, isWanted: () => !isOver && isWanted() });
  const copy = (blocks: readonly DifferingBlock[]): Promise<void> => {
    // A block that the source has lost, and that no write has touched, is still right on the target, if
    // that has kept its writes. One that is unsettled there is marked.
    const known = blocks.filter(({ entries }) => areMarksWrong || entries[0] !== knownBad);
    hasSpared ||= known.length < blocks.length;
    for (const { length, entries } of known) if (!entries.includes(knownBad)) wrongBytes += length;
    return new Promise((resolve) =>
      copyRanges(stripe, joined(known), [target], budget.flagsOf(job), () => resolve()),
    );
  };
  for (; isWanted(); await pause(stripe.clock, retryMs)) {
    const source = stripe.replicas.find(({ state, isReady }) => state === 'inSync' && isReady);
    if (source === undefined) continue;
    const isCompared =
      !source.opening.isProven ||
      !target.opening.isProven ||
      (await compare(stripe, [source, target], { turn, isWanted, maxBlocks, onDifferences: copy }));
    const mustRepeat = hasSpared && wrongBytes > 0 && !areMarksWrong;
    areMarksWrong ||= wrongBytes > 0;
    isOver = isCompared && !mustRepeat;
    if (isOver) return wrongBytes;
  }
  return null;
}
