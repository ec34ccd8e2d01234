// What a resync does with blocks that no in-sync replica can read. Its target may have the only good copy of them.
// docs/internals/protocols/checksums.md, "Bad blocks".

import type { Remains } from '../../block/entries.ts';
import type { Range } from '../../block/piece-map.ts';
import { BadBlockQuery, hasEntry } from '../bad-blocks.ts';
import type { Replica } from '../replica.ts';
import { isBehind } from '../replica-states.ts';
import type { Stripe } from './stripe.ts';

/** Resolves to the blocks that stay bad. Null: a replica has not answered, and nothing was changed. */
export async function copyBadBlocks(
  stripe: Stripe,
  blocks: readonly Range[],
  target: Replica,
): Promise<Range[] | null> {
  const query = new BadBlockQuery(stripe.replicas);
  const planned = new Map<Range, Remains>();
  // A bad sector may take seconds to fail, so the reads take turns.
  for (const block of blocks) {
    const own = await query.bytesOn(target, block);
    const source = await query.remains(block);
    const partial = stripe.partial();
    const isBase = source.entry === undefined && partial?.checkedBase === target;
    const merged = isBase ? await query.fromBase(block, partial, target) : null;
    planned.set(block, merged ?? remainsFor(target, own, source, stripe.hasPartials()));
    if (query.isIncomplete || !isBehind(target.state)) return null;
  }
  const left: Range[] = [];
  const copy = async ([block, remains]: [Range, Remains]): Promise<void> => {
    const { bytes, entry } = remains;
    if (bytes !== undefined && entry !== undefined && hasEntry(bytes, entry))
      return void (await stripe.heal(block.offset, { bytes, entry }));
    left.push(block);
    await new Promise<void>((done) => target.writeBad(block.offset, block.length, done, remains));
  };
  await Promise.all([...planned].map(copy));
  return left;
}

/** The target's `own` bytes are overwritten only if they are known not to be the block's content. With `hasPartials`
 * they may be the sectors that a partial replica lacks. */
function remainsFor(
  target: Replica,
  own: Uint8Array | undefined,
  source: Remains,
  hasPartials: boolean,
): Remains {
  if (own === undefined) return source;
  // A new replica has zeros, but for what guests have written to it and to the source alike.
  const isBlank =
    target.opening.version === 0 &&
    own.every((byte, at) => byte === 0 || byte === source.bytes?.[at]);
  if (hasEntry(own, source.entry) && !(isBlank && source.entry === 0))
    return { ...source, bytes: own };
  if (isBlank) return source;
  if (source.entry === undefined) return {};
  return hasPartials ? { entry: source.entry } : source;
}
