// An overlay's bitmaps of zeroed blocks. Where a bit is set, a blank sector reads as zeros and not as what lies below. Bits are only
// ever set, so a torn write of a bitmap loses none that was durable.

import { limits } from '../../model/limits.ts';
import { KeyedMutex } from '../../model/primitives/mutex.ts';
import { bitmapPlace, spanAt, spanBytes } from '../../model/storage/overlay-layout.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { BlockDevice } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import { RegionSet } from '../block/region-set.ts';
import { runsIn, type UsedBlocks } from './used-blocks.ts';

const { blockBytes } = limits;
const none = new RegionSet();
const all = new RegionSet(new Uint8Array(blockBytes).fill(0xff));

/** Each range has whole blocks, and lies in one span. */
export class ZeroedBlocks {
  readonly #device: BlockDevice;
  readonly #used: UsedBlocks;
  /** By span: what is stored. A set is replaced, and never changed. */
  readonly #stored = new Map<number, RegionSet>();
  /** By span: the bits that wait for its next write. */
  readonly #wanted = new Map<number, RegionSet>();
  readonly #storing = new KeyedMutex<number>();
  /** The former writer may have died before a bitmap that it wrote was durable. */
  #flushed: Promise<void> | null = null;

  constructor(device: BlockDevice, used: UsedBlocks) {
    this.#device = device;
    this.#used = used;
  }

  /** Whether the span is known to have no bit. */
  hasNone(span: number): boolean {
    return this.#known(span)?.size === 0;
  }

  /** Null: that is not known without a read. */
  knownWithin(range: Range): Range[] | null {
    const bits = this.#known(spanAt(range.offset));
    return bits && runsOf(bits, range);
  }

  /** Rejects if the bitmap is unreadable. */
  async within(range: Range): Promise<Range[]> {
    return runsOf(await this.#load(spanAt(range.offset)), range);
  }

  /** Resolves when the bits are durable. Those that arrive together share a write. */
  async add(range: Range): Promise<void> {
    const span = spanAt(range.offset);
    const [first, count] = blocksOf(range);
    const isSet = (bits: RegionSet): boolean => bits.runLength(first, count) === count;
    if (isSet(await this.#load(span)))
      return (this.#flushed ??= promised((done) => this.#device.flush(done)));
    this.#wanted.getOrInsertComputed(span, () => new RegionSet()).addRange(first, first + count);
    await this.#storing.run(span, async () => {
      const stored = this.#stored.get(span) ?? none;
      if (isSet(stored)) return;
      const next = this.#wanted.get(span) ?? new RegionSet();
      this.#wanted.delete(span);
      next.addRange(first, first + count);
      next.addAll(stored);
      await this.#store(span, next);
    });
  }

  async #store(span: number, bits: RegionSet): Promise<void> {
    const offset = bitmapPlace(span);
    const bytes = new Uint8Array(blockBytes);
    bits.addTo(bytes, 0);
    await promised((done) => this.#device.write(offset, bytes, true, done));
    this.#stored.set(span, compact(bits));
    this.#used.note({ offset, length: blockBytes });
  }

  #known(span: number): RegionSet | null {
    const stored = this.#stored.get(span);
    if (stored !== undefined) return stored;
    return this.#used.isBlank(bitmapPlace(span), blockBytes) ? none : null;
  }

  async #load(span: number): Promise<RegionSet> {
    const known = this.#known(span);
    if (known !== null) return known;
    const bytes = await promised<Uint8Array>((done) =>
      this.#device.read(bitmapPlace(span), blockBytes, done),
    );
    // What has been stored during the read is newer.
    return this.#stored.getOrInsert(span, compact(new RegionSet(new Uint8Array(bytes))));
  }
}

function compact(bits: RegionSet): RegionSet {
  return bits.size === all.size ? all : bits;
}

function blocksOf({ offset, length }: Range): [first: number, count: number] {
  return [(offset % spanBytes) / blockBytes, length / blockBytes];
}

function runsOf(bits: RegionSet, range: Range): Range[] {
  if (bits.size === 0) return [];
  const [first, count] = blocksOf(range);
  return runsIn(bits, spanAt(range.offset) * spanBytes, first, first + count);
}
