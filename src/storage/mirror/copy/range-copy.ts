// Copies ranges of whole blocks from an in-sync replica to replicas that are behind. The caller keeps requests out of
// the ranges.

import { releaseBuffer } from '../../../ports/buffers.ts';
import type { MayBeRepair } from '../../block/messages.ts';
import type { Range } from '../../block/piece-map.ts';
import { copyGrainBytes, zeroRuns } from '../../block/zero-runs.ts';
import type { BadBlock } from '../read-repair.ts';
import type { Replica } from '../replica.ts';
import { isBehind } from '../replica-states.ts';
import { flushAll, toAll } from '../to-all.ts';
import { copyBadBlocks } from './bad-block-copy.ts';
import type { Stripe } from './stripe.ts';

const retryMs = 200;

/** A resync has one target, and gives the flags of its requests.
 * A reconciliation is durable when it calls back, and guests may be waiting for it. */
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
  if (before.length === 0 || ranges.length === 0) return done([]);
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
    const bad = contents.flatMap((content) => content.bad);
    const over = (unread: readonly Range[] | null = bad): void => {
      if (unread === null) stripe.clock.after(retryMs, again);
      else if (written.some(isSource)) again();
      else done(unread);
    };
    const write = (replica: Replica, landed: () => void) =>
      toAll(contents, (one, next) => writeTo(replica, one, stripe.canUnmap, kind, next), landed);
    toAll(written, write, () => {
      for (const { bytes } of contents) releaseBuffer(bytes);
      const present = written.filter(({ state }) => state !== 'absent');
      if (!isRepair) flushAll(present, over);
      else if (bad.length === 0 || present[0] === undefined) over();
      else void copyBadBlocks(stripe, bad, present[0]).then(over);
    });
  });
}

function isSource({ state }: Replica): boolean {
  return state === 'inSync';
}

/** Runs of zeros are zeroed instead of written: where the source holds nothing, the target needs no space either. A
 * reconciliation has found its bad blocks bad on the targets too, so it marks them, and each replica keeps its bytes. */
function writeTo(
  replica: Replica,
  { offset, bytes, bad }: Content,
  unmap: boolean,
  kind: CopyKind,
  done: () => void,
): void {
  const flags = kind === 'reconciliation' ? {} : kind;
  const requests: ((landed: () => void) => void)[] = [];
  const copyUpTo = (from: number, to: number) => {
    const part = bytes.subarray(from - offset, to - offset);
    for (const { at, length, isZero } of zeroRuns(part, from, copyGrainBytes(unmap))) {
      const run = isZero ? { length, unmap } : part.subarray(at, at + length);
      requests.push((landed) => replica.copy(from + at, run, flags, landed));
    }
  };
  let from = offset;
  for (const block of bad) {
    copyUpTo(from, block.offset);
    if (kind === 'reconciliation')
      requests.push((landed) => replica.writeBad(block.offset, block.length, landed));
    from = block.offset + block.length;
  }
  copyUpTo(from, offset + bytes.length);
  toAll(requests, (request, landed) => request(landed), done);
}
