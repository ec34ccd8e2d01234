// Finds the blocks in which replicas differ, from their checksums alone and while requests continue. Digests narrow the
// search down to pages of the table. Writes in flight make digests differ too, so entries that differ are compared again
// under a range lock.

import { limits } from '../../../model/limits.ts';
import { entriesPerPage, pageSpanBytes } from '../../block/entries.ts';
import { maxQueriedPages } from '../../block/messages.ts';
import { emptyOnAll } from '../empty-query.ts';
import type { Replica } from '../replica.ts';
import type { Turn } from './repair-budget.ts';
import type { Stripe } from './stripe.ts';

export interface DifferingBlock {
  readonly offset: number;
  readonly length: number;
  /** In the order of the replicas. */
  readonly entries: readonly number[];
}

export interface ComparisonOptions {
  readonly turn: Turn;
  /** False ends the comparison. */
  readonly isWanted: () => boolean;
  /** Guests wait for `onDifferences`, so it gets no more blocks at once. */
  readonly maxBlocks: number;
  /** The blocks stay locked until this resolves. */
  readonly onDifferences: (blocks: readonly DifferingBlock[]) => Promise<void>;
}

/** Resolves to false if it was ended, or a replica has not answered. */
export async function compare(
  stripe: Stripe,
  replicas: readonly Replica[],
  options: ComparisonOptions,
): Promise<boolean> {
  const pages = Math.ceil(stripe.sizeBytes() / pageSpanBytes);
  for (let first = 0; first < pages; first += maxQueriedPages) {
    if (first > 0) first += await emptyPages(stripe, replicas, first);
    if (first >= pages) return options.isWanted();
    const count = Math.min(maxQueriedPages, pages - first);
    const digests = await askAll(replicas, (replica) => replica.upkeep.digests(first, count));
    if (digests === null || !options.isWanted()) return false;
    for (const index of differences(digests))
      if (!(await comparePage(stripe, replicas, first + index, options))) return false;
  }
  return true;
}

/** How many pages from `first` on are empty on all the replicas, and so equal. */
function emptyPages(stripe: Stripe, replicas: readonly Replica[], first: number): Promise<number> {
  const offset = first * pageSpanBytes;
  const range = { offset, length: stripe.sizeBytes() - offset };
  return new Promise((resolve) =>
    emptyOnAll(stripe, replicas, range, (bytes) => resolve(Math.floor(bytes / pageSpanBytes))),
  );
}

async function comparePage(
  stripe: Stripe,
  replicas: readonly Replica[],
  page: number,
  options: ComparisonOptions,
): Promise<boolean> {
  const tables = await askAll(replicas, (replica) => replica.upkeep.entries(page));
  if (tables === null) return false;
  for (const suspects = differences(tables); suspects.length > 0;) {
    const indices = suspects.splice(0, options.maxBlocks);
    if (!options.isWanted() || !(await compareLocked(stripe, replicas, page, indices, options)))
      return false;
  }
  return options.isWanted();
}

/** `indices`: of entries of the page, ascending. */
async function compareLocked(
  stripe: Stripe,
  replicas: readonly Replica[],
  page: number,
  indices: readonly number[],
  { turn, isWanted, onDifferences }: ComparisonOptions,
): Promise<boolean> {
  const { blockBytes } = limits;
  const offsetOf = (index: number): number => (page * entriesPerPage + index) * blockBytes;
  const start = offsetOf(Math.min(...indices));
  const end = Math.min(offsetOf(Math.max(...indices) + 1), stripe.sizeBytes());
  if (start >= end) return true;
  const ended = await new Promise<() => void>((resolve) =>
    turn(indices.length * blockBytes, resolve),
  );
  const release = await new Promise<() => void>((resolve) =>
    stripe.lock({ offset: start, length: end - start }, resolve),
  );
  try {
    const tables = await askAll(replicas, (replica) => replica.upkeep.entries(page));
    if (tables === null || !isWanted()) return false;
    const blocks = differences(tables)
      .filter((index) => indices.includes(index))
      .map((index) => ({
        offset: offsetOf(index),
        length: Math.min(blockBytes, end - offsetOf(index)),
        entries: tables.map((entries) => entries[index] as number),
      }))
      .filter(({ length }) => length > 0);
    if (blocks.length > 0) await onDifferences(blocks);
    return isWanted();
  } finally {
    release();
    ended();
  }
}

async function askAll(
  replicas: readonly Replica[],
  ask: (replica: Replica) => Promise<Uint32Array | null>,
): Promise<Uint32Array[] | null> {
  const answers = await Promise.all(replicas.map(ask));
  return answers.every((answer) => answer !== null) ? answers : null;
}

/** The positions at which the lists are not all equal. */
function differences([first, ...others]: readonly Uint32Array[]): number[] {
  const positions: number[] = [];
  for (let at = 0; first !== undefined && at < first.length; at += 1)
    for (const other of others)
      if (other[at] !== first[at] && positions.at(-1) !== at) positions.push(at);
  return positions;
}
