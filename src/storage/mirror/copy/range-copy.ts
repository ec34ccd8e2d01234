// Copies ranges of whole blocks from an in-sync replica to replicas that are behind. The caller keeps requests out of
// the ranges.

import { releaseBuffer } from '../../../ports/buffers.ts';
import type { MayBeRepair } from '../../block/messages.ts';
import type { Range } from '../../block/piece-map.ts';
import { zeroRuns } from '../../block/zero-runs.ts';
import type { BadBlock } from '../read-repair.ts';
import type { Replica } from '../replica.ts';
import { isBehind } from '../replica-states.ts';
import { flushAll, toAll } from '../to-all.ts';
import type { Stripe } from './stripe.ts';

/** A resync gives the flags of its requests. A reconciliation is durable when it calls back, and guests may be waiting for it. */
export type CopyKind = MayBeRepair | 'reconciliation';

interface Content {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly bad: readonly BadBlock[];
}

/** Calls back with the blocks that could not be read. */
export function copyRanges(
  stripe: Stripe,
  ranges: readonly Range[],
  targets: readonly Replica[],
  kind: CopyKind,
  done: (unread: readonly Range[]) => void,
): void {
  const behind = () => targets.filter(({ state }) => isBehind(state));
  const again = () => copyRanges(stripe, ranges, targets, kind, done);
  const before = behind();
  if (before.length === 0) return done([]);
  const isRepair = kind !== 'reconciliation';
  const flags = isRepair ? kind : {};
  // Nobody has read anything of a region that is being reconciled, so blocks that a target holds are as good.
  const sources = { also: isRepair ? [] : targets, first: null, flags };
  const contents: Content[] = [];
  const read = (range: Range, landed: () => void) =>
    stripe.read(range, sources, (bytes, bad) => {
      contents.push({ offset: range.offset, bytes, bad });
      landed();
    });
  toAll(ranges, read, () => {
    // A target that took the source's place meanwhile may hold something other than what was read from the source.
    if (before.some(isSource)) return again();
    // If the source fails, one of these replicas may become the in-sync one before it has the bytes. Its device may
    // then have refused some of them, so the others have to get what it holds.
    const written = behind();
    const over = () =>
      written.some(isSource) ? again() : done(contents.flatMap(({ bad }) => bad));
    const write = (replica: Replica, landed: () => void) =>
      toAll(contents, (one, next) => writeTo(replica, one, stripe.canUnmap, flags, next), landed);
    toAll(written, write, () => {
      for (const { bytes } of contents) releaseBuffer(bytes);
      if (isRepair) return over();
      flushAll(
        written.filter(({ state }) => state !== 'absent'),
        over,
      );
    });
  });
}

function isSource({ state }: Replica): boolean {
  return state === 'inSync';
}

/** A block that is bad in the source becomes bad in the target too, because what the target holds there may be old. Runs
 * of zeros are zeroed instead of written: where the source holds nothing, the target needs no space either. */
function writeTo(
  replica: Replica,
  { offset, bytes, bad }: Content,
  unmap: boolean,
  flags: MayBeRepair,
  done: () => void,
): void {
  const requests: ((landed: () => void) => void)[] = [];
  const copyUpTo = (from: number, to: number) => {
    const part = bytes.subarray(from - offset, to - offset);
    for (const { at, length, isZero } of zeroRuns(part, from)) {
      const run = isZero ? { length, unmap } : part.subarray(at, at + length);
      requests.push((landed) => replica.copy(from + at, run, flags, landed));
    }
  };
  let from = offset;
  for (const block of bad) {
    copyUpTo(from, block.offset);
    requests.push((landed) => replica.writeBad(block.offset, block.length, landed));
    from = block.offset + block.length;
  }
  copyUpTo(from, offset + bytes.length);
  toAll(requests, (request, landed) => request(landed), done);
}
