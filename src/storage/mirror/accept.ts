// Makes unreadable blocks readable again: with bytes that have the expected checksum, or as one replica has them, because an
// operator has said so.

import { limits } from '../../model/limits.ts';
import type { Range } from '../block/piece-map.ts';
import { BadBlockQuery, hasEntry } from './bad-blocks.ts';
import type { Stripe } from './copy/stripe.ts';
import type { WriteTarget } from './partial/partial-copy.ts';
import type { BadBlock } from './read-repair.ts';
import type { Replica } from './replica.ts';
import { toAll } from './to-all.ts';

function unreadable(stripe: Stripe, range: Range): Promise<readonly BadBlock[]> {
  return new Promise((resolve) =>
    stripe.read(range, { also: [], first: null }, (_bytes, bad) => resolve(bad)),
  );
}

/** `candidates` are whole blocks from anywhere. Each replaces an unreadable block if it has the checksum that the in-sync
 * replicas expect. Resolves to the number of bytes that were healed. */
export async function healRange(
  stripe: Stripe,
  start: number,
  candidates: Uint8Array,
): Promise<number> {
  const range = { offset: start, length: candidates.length };
  const release = await new Promise<() => void>((resolve) => stripe.lock(range, resolve));
  const blocks = await unreadable(stripe, range);
  const query = new BadBlockQuery(stripe.replicas);
  const heal = async (block: Range): Promise<number> => {
    const { offset, length } = block;
    const bytes = new Uint8Array(candidates.subarray(offset - start, offset - start + length));
    const entry = await query.expected(block);
    if (entry === undefined || !hasEntry(bytes, entry)) return 0;
    return (await stripe.heal(offset, { bytes, entry })) ? length : 0;
  };
  const healed = await Promise.all(blocks.map(heal));
  release();
  return healed.reduce((sum, bytes) => sum + bytes, 0);
}

/** An in-sync replica, or the bytes of each block from elsewhere; null if there are none. */
export type AcceptSource = Replica | ((block: Range) => Uint8Array | null);

/** Changes the accepted bytes of a block whose checksum says that it was not all zeros. */
export type AsWritten = (offset: number, bytes: Uint8Array) => Uint8Array;

/** Leaves the readable blocks of the range as they are, and those that the replica's drive cannot read. */
export async function acceptRange(
  stripe: Stripe,
  source: AcceptSource,
  range: Range,
  partial: () => WriteTarget | null,
  asWritten?: AsWritten,
): Promise<void> {
  const release = await new Promise<() => void>((resolve) => stripe.lock(range, resolve));
  const read = (block: Range, done: (bytes: Uint8Array | null) => void): void => {
    if (typeof source === 'function') return done(source(block));
    source.read(block.offset, block.length, 'unchecked', (error, bytes) =>
      done(error === null && source.state === 'inSync' ? bytes : null),
    );
  };
  const written = new Set<number>();
  const accept = ({ offset, length }: Range, landed: () => void): void =>
    read({ offset, length }, (found) => {
      if (found === null || !stripe.gate.isOpen()) return landed();
      const bytes = written.has(offset) ? (asWritten?.(offset, found) ?? found) : found;
      const region = Math.floor(offset / limits.regionBytes);
      const finished = stripe.dirty.write(region, region);
      const whole = stripe.replicas.filter(({ state }) => state !== 'absent');
      const targets: WriteTarget[] = [...whole, ...[partial()].filter((one) => one !== null)];
      const write = (replica: WriteTarget, next: () => void): void =>
        replica.write(offset, bytes, true, next);
      toAll(targets, write, () => {
        finished();
        landed();
      });
    });
  const blocks = await unreadable(stripe, range);
  const query = new BadBlockQuery(stripe.replicas);
  for (const block of asWritten === undefined ? [] : blocks)
    if (((await query.expected(block)) ?? 0) !== 0) written.add(block.offset);
  await new Promise<void>((resolve) => toAll(blocks, accept, resolve));
  // The read takes them off the list.
  if (blocks.length > 0) await unreadable(stripe, range);
  release();
}
