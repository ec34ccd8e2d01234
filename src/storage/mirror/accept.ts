// Takes blocks that no replica can prove as one replica has them, because an operator has said so.

import { limits } from '../../model/limits.ts';
import type { Range } from '../block/piece-map.ts';
import type { Stripe } from './copy/stripe.ts';
import type { BadBlock } from './read-repair.ts';
import type { Replica } from './replica.ts';
import { toAll } from './to-all.ts';

/** Leaves the readable blocks of the range as they are, and those that the replica's drive cannot read. */
export async function acceptRange(stripe: Stripe, source: Replica, range: Range): Promise<void> {
  const release = await new Promise<() => void>((resolve) => stripe.lock(range, resolve));
  const unreadable = (): Promise<readonly BadBlock[]> =>
    new Promise((resolve) =>
      stripe.read(range, { also: [], first: null }, (_bytes, bad) => resolve(bad)),
    );
  const accept = ({ offset, length }: Range, landed: () => void): void =>
    source.read(offset, length, 'unchecked', (error, bytes) => {
      if (error !== null || source.state !== 'inSync' || !stripe.gate.isOpen()) return landed();
      const region = Math.floor(offset / limits.regionBytes);
      const finished = stripe.dirty.write(region, region);
      const targets = stripe.replicas.filter(({ state }) => state !== 'absent');
      const write = (replica: Replica, next: () => void): void =>
        replica.write(offset, bytes, true, next);
      toAll(targets, write, () => {
        finished();
        landed();
      });
    });
  const blocks = await unreadable();
  await new Promise<void>((resolve) => toAll(blocks, accept, resolve));
  // The read takes them off the list.
  if (blocks.length > 0) await unreadable();
  release();
}
