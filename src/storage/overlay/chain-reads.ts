// Reads a disk through its overlays. Each block is asked of the highest overlay that may hold it, and all are asked at once. Only
// what turns out to be blank there takes another round. An error is never taken for a blank block.

import { ifError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import { releaseBuffer, takeBuffer } from '../../ports/buffers.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { BlockDevice } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import {
  cutAt,
  differenceOf,
  endOf,
  intersectionOf,
  spanOf,
  unionOf,
  wholeBlocks,
} from '../block/range-lists.ts';
import { inSpans, plainElement } from './element.ts';
import type { Overlay, OwnContent } from './overlay.ts';

/** Two runs that are this close are read faster as one. */
const shortGapBytes = 64 * 1024;

/** `overlays`: from the bottom up, and at least one. */
export interface Chain {
  readonly base: BlockDevice;
  readonly overlays: readonly Overlay[];
}

/** The caller gets one reference to the bytes. */
export async function readChain(chain: Chain, range: Range): Promise<Uint8Array> {
  const read = new ChainRead(chain, range);
  const top = chain.overlays.length - 1;
  await allEnded(inSpans(range).map((part) => read.fill([part], top)));
  // Only an object checks the lease. Whether this block is readable does not matter.
  const first = { offset: 0, length: limits.blockBytes };
  if (!read.hasAsked) await chain.overlays[top]?.read(first).catch(ifError('bad-block', null));
  return read.bytes;
}

/** How many bytes at the start of the range are known to read as zeros through the whole chain, without reading their data. */
export async function emptyInChain({ base, overlays }: Chain, range: Range): Promise<number> {
  let empty = range;
  for (const overlay of overlays.toReversed()) {
    empty = { offset: range.offset, length: await overlay.emptyBytes(empty) };
    if (empty.length === 0) return 0;
    const zeroedBytes = await overlay.zeroedBytes(empty);
    if (zeroedBytes > 0) return zeroedBytes;
  }
  return plainElement(base).emptyBytes(empty);
}

class ChainRead {
  hasAsked = false;
  readonly #chain: Chain;
  readonly #range: Range;
  #bytes: Uint8Array | null = null;

  constructor(chain: Chain, range: Range) {
    this.#chain = chain;
    this.#range = range;
  }

  get bytes(): Uint8Array {
    this.#bytes ??= takeBuffer(this.#range.length);
    return this.#bytes;
  }

  /** Gets the content of the ranges, which lie in one span, from this level downwards. */
  async fill(ranges: readonly Range[], level: number): Promise<void> {
    const { base, overlays } = this.#chain;
    const blocks = wholeBlocks(spanOf(ranges));
    const reads: Promise<void>[] = [];
    let left = ranges;
    for (let at = level; at >= 0 && left.length > 0; at -= 1) {
      const held = (overlays[at] as Overlay).mayHold(blocks);
      if (held.length === 0) continue;
      reads.push(...this.#ask(intersectionOf(left, held), at));
      left = differenceOf(left, held);
    }
    const inBase = cutAt(left, base.sizeBytes);
    for (const { offset, length } of differenceOf(left, inBase))
      this.bytes.fill(0, offset - this.#range.offset, offset + length - this.#range.offset);
    await allEnded([...reads, ...this.#ask(inBase, -1)]);
  }

  #ask(runs: readonly Range[], level: number): Promise<void>[] {
    if (runs.length === 1) return [this.#take(runs, level)];
    return unionOf(runs, shortGapBytes).map(async (joined) => {
      const own = intersectionOf(runs, [joined]);
      await this.#take(own, level).catch((error: unknown) => {
        // The unreadable block may be one that a higher overlay hides.
        if (own.length === 1) throw error;
        return allEnded(own.map((run) => this.#take([run], level)));
      });
    });
  }

  /** Reads the runs in one request to the element at this level, which is -1 for the base. */
  async #take(runs: readonly Range[], level: number): Promise<void> {
    const overlay = this.#chain.overlays[level];
    const asked = overlay ? wholeBlocks(spanOf(runs)) : spanOf(runs);
    this.hasAsked = true;
    const { bytes, held } = await (overlay?.read(asked) ?? this.#readBase(asked));
    const found = intersectionOf(runs, held);
    const { offset, length } = this.#range;
    if (found[0]?.length === length && bytes.length === length) {
      this.#bytes = bytes;
      return;
    }
    for (const run of found) {
      const part = bytes.subarray(run.offset - asked.offset, endOf(run) - asked.offset);
      this.bytes.set(part, run.offset - offset);
    }
    releaseBuffer(bytes);
    const blank = differenceOf(runs, held);
    if (blank.length > 0) await this.fill(blank, level - 1);
  }

  async #readBase(range: Range): Promise<OwnContent> {
    const { base } = this.#chain;
    const bytes = await promised<Uint8Array>((done) => base.read(range.offset, range.length, done));
    return { bytes, held: [range] };
  }
}
