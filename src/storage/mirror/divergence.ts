// Compares the in-sync replicas of a stripe. Where they have different valid content and no mark explains it, one has been
// damaged in a way that its own checksums do not show. A majority decides which. Without one nobody knows, so neither
// overwrites the other: the block counts as bad on all of them, and keeps its bytes.

import { limits } from '../../model/limits.ts';
import { knownBad } from '../block/entries.ts';
import type { Range } from '../block/piece-map.ts';
import { compare, type DifferingBlock } from './copy/comparison.ts';
import type { RepairBudget } from './copy/repair-budget.ts';
import { usesInPlace } from './copy/resources.ts';
import type { Stripe } from './copy/stripe.ts';
import type { Replica } from './replica.ts';
import { flushAll, toAll } from './to-all.ts';

/** Each is read from every replica while they are locked. */
const maxBlocks = 64;

export interface DivergenceOptions {
  readonly budget: RepairBudget;
  readonly isOpen: () => boolean;
  /** This replica is outvoted, and is to be resynchronised. */
  readonly onOutvoted: (replica: Replica) => void;
  /** This block is bad on all of these replicas from now on. */
  readonly onUndecided: (offset: number, replicas: readonly Replica[]) => void;
}

/** Resolves to true if all in-sync replicas were compared to the end, and each difference was judged. `verify` repairs a replica's bad block. */
export async function findDivergence(
  stripe: Stripe,
  verify: (replica: Replica, offset: number) => void,
  options: DivergenceOptions,
): Promise<boolean> {
  const replicas = stripe.replicas.filter(({ state }) => state === 'inSync');
  let isOver = false;
  const isWanted = (): boolean =>
    !isOver &&
    options.isOpen() &&
    stripe.gate.isOpen() &&
    stripe.closed.isEmpty &&
    replicas.every(
      ({ state, isReady, opening }) => state === 'inSync' && isReady && opening.isProven,
    );
  if (!isWanted() || replicas.length < 2) return isWanted();
  // A job that is no longer wanted would never get its turn.
  const job = { isWanted: () => !isOver && options.isOpen(), inSyncReplicas: () => Infinity };
  const turn = options.budget.addJob({ ...job, uses: () => usesInPlace(replicas) });
  let isAllJudged = true;
  const judge = async (blocks: readonly DifferingBlock[]): Promise<void> => {
    const [active, inFlight] = [stripe.dirty.active(), stripe.dirty.inFlight()];
    // A replica that has lost unflushed writes differs for a known reason, and a flush reveals that.
    if (blocks.some((block) => active.has(regionOf(block))))
      await new Promise<void>((resolve) => flushAll(replicas, resolve));
    const validities = await Promise.all(blocks.map((block) => validityOf(replicas, block)));
    if (!isWanted()) return;
    const undecided: DifferingBlock[] = [];
    for (const [index, block] of blocks.entries()) {
      const isValid = validities[index] as readonly boolean[];
      for (const [at, replica] of replicas.entries())
        if (!isValid[at]) verify(replica, block.offset);
      const verdict = verdictOn(block, isValid);
      if (verdict === 'alike') continue;
      // A write that a device has refused counts as in flight, and may have reached only some replicas.
      if (inFlight.has(regionOf(block))) isAllJudged = false;
      else if (verdict === 'undecided') undecided.push(block);
      else return options.onOutvoted(replicas[verdict.outvoted] as Replica);
    }
    await Promise.all(runsOf(undecided).map((run) => markBad(stripe, run)));
    for (const { offset } of undecided) options.onUndecided(offset, replicas);
  };
  const isComplete = await compare(stripe, replicas, {
    turn,
    isWanted,
    maxBlocks,
    onDifferences: judge,
  });
  isOver = true;
  return isComplete && isAllJudged;
}

const regionOf = ({ offset }: Range): number => Math.floor(offset / limits.regionBytes);

function validityOf(replicas: readonly Replica[], block: DifferingBlock): Promise<boolean[]> {
  const { offset, length, entries } = block;
  const canRead = (replica: Replica): Promise<boolean> =>
    new Promise((resolve) =>
      replica.read(offset, length, 'repair', (error) => resolve(error === null)),
    );
  return Promise.all(replicas.map(async (one, at) => entries[at] !== knownBad && canRead(one)));
}

function verdictOn(
  { entries }: DifferingBlock,
  isValid: readonly boolean[],
): 'alike' | 'undecided' | { readonly outvoted: number } {
  const valid = entries.filter((_entry, at) => isValid[at]);
  if (valid.every((entry) => entry === valid[0])) return 'alike';
  const isMajority = (entry: number): boolean =>
    2 * valid.filter((one) => one === entry).length > entries.length;
  const winner = valid.find(isMajority);
  if (winner === undefined) return 'undecided';
  return { outvoted: entries.findIndex((entry) => entry !== winner) };
}

/** Joins neighbouring blocks of one region. */
function runsOf(blocks: readonly Range[]): Range[] {
  const runs: { offset: number; length: number }[] = [];
  for (const { offset, length } of blocks) {
    const last = runs.at(-1);
    const isNext = last !== undefined && last.offset + last.length === offset;
    if (isNext && offset % limits.regionBytes !== 0) last.length += length;
    else runs.push({ offset, length });
  }
  return runs;
}

async function markBad(stripe: Stripe, run: Range): Promise<void> {
  const finished = stripe.dirty.write(regionOf(run), regionOf(run));
  const targets = stripe.replicas.filter(({ state }) => state !== 'absent');
  await new Promise<void>((resolve) =>
    toAll(targets, (replica, landed) => replica.writeBad(run.offset, run.length, landed), resolve),
  );
  finished();
}
