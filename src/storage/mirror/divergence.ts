// Compares the in-sync replicas of a stripe. Where they have different valid content and no mark explains it, one has been
// damaged in a way that its own checksums do not show. A majority decides which. Without one nobody knows, so neither
// overwrites the other: the block counts as bad on all of them, and keeps its bytes.

import { limits } from '../../model/limits.ts';
import { knownBad } from '../block/entries.ts';
import { compare, type DifferingBlock } from './copy/comparison.ts';
import type { RepairBudget } from './copy/repair-budget.ts';
import type { Stripe } from './copy/stripe.ts';
import type { Replica } from './replica.ts';
import { toAll } from './to-all.ts';

/** Each is read from every replica, one after the other. */
const maxBlocks = 16;

export interface DivergenceOptions {
  readonly budget: RepairBudget;
  readonly isOpen: () => boolean;
  /** This replica is outvoted, and is to be resynchronised. */
  readonly onOutvoted: (replica: Replica) => void;
  /** This block is bad on all of these replicas from now on. */
  readonly onUndecided: (offset: number, replicas: readonly Replica[]) => void;
}

/** Resolves to true if all in-sync replicas were compared to the end. `verify` repairs a replica's bad block. */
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
    replicas.every(({ state, isReady, isProven }) => state === 'inSync' && isReady && isProven);
  if (!isWanted() || replicas.length < 2) return isWanted();
  // A job that is no longer wanted would never get its turn.
  const job = { isWanted: () => !isOver && options.isOpen(), inSyncReplicas: () => Infinity };
  const turn = options.budget.addJob(job);
  const judge = async (blocks: readonly DifferingBlock[]): Promise<void> => {
    const [dirty, inFlight] = [stripe.dirty.active(), stripe.dirty.inFlight()];
    for (const block of blocks) {
      const isValid = await Promise.all(
        replicas.map(
          async (replica, at) => block.entries[at] !== knownBad && canRead(replica, block),
        ),
      );
      if (!isWanted()) return;
      for (const [at, replica] of replicas.entries())
        if (!isValid[at]) verify(replica, block.offset);
      const region = Math.floor(block.offset / limits.regionBytes);
      if (dirty.has(region) || inFlight.has(region)) continue;
      await decide(stripe, replicas, block, isValid, options);
    }
  };
  const isComplete = await compare(stripe, replicas, {
    turn,
    isWanted,
    maxBlocks,
    onDifferences: judge,
  });
  isOver = true;
  return isComplete;
}

function canRead(replica: Replica, { offset, length }: DifferingBlock): Promise<boolean> {
  return new Promise((resolve) =>
    replica.read(offset, length, 'repair', (error) => resolve(error === null)),
  );
}

async function decide(
  stripe: Stripe,
  replicas: readonly Replica[],
  { offset, length, entries }: DifferingBlock,
  isValid: readonly boolean[],
  { onOutvoted, onUndecided }: DivergenceOptions,
): Promise<void> {
  const valid = entries.filter((_entry, at) => isValid[at]);
  if (valid.every((entry) => entry === valid[0])) return;
  const isMajority = (entry: number): boolean =>
    2 * valid.filter((one) => one === entry).length > replicas.length;
  const winner = valid.find(isMajority);
  if (winner !== undefined)
    return onOutvoted(replicas[entries.findIndex((entry) => entry !== winner)] as Replica);
  const region = Math.floor(offset / limits.regionBytes);
  const finished = stripe.dirty.write(region, region);
  const targets = stripe.replicas.filter(({ state }) => state !== 'absent');
  await new Promise<void>((resolve) =>
    toAll(targets, (replica, landed) => replica.writeBad(offset, length, landed), resolve),
  );
  finished();
  onUndecided(offset, replicas);
}
