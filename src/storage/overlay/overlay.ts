// An overlay: a thin object with what was written to a disk since a snapshot. Its content tells which sectors it holds, so a write
// changes no map. See docs/internals/protocols/overlays.md.

import type { ObjectId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import {
  bitmapPlace,
  diskOffsetAt,
  placeOf,
  spanAt,
  spanBytes,
} from '../../model/storage/overlay-layout.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import { promised } from '../../ports/disk-calls.ts';
import type { BlockDevice, ZeroOptions } from '../block/block-device.ts';
import type { Range } from '../block/piece-map.ts';
import {
  differenceOf,
  endOf,
  type Survey,
  unionOf,
  unsurveyed,
  wholeBlocks,
} from '../block/range-lists.ts';
import { decodeSectors, encodeSectors, isPlain, markerOf } from '../block/sectors.ts';
import { createRangeLocks } from '../mirror/range-locks.ts';
import { type Element, inSpans } from './element.ts';
import { UsedBlocks } from './used-blocks.ts';
import { ZeroedBlocks } from './zeroed-blocks.ts';

const { blockBytes } = limits;
const nothing: readonly Range[] = [];

/** See `pacing`. */
export type Pace = () => Promise<void>;

export interface OverlayObject {
  readonly object: ObjectId;
  /** Absent: each read asks the object. */
  survey?(range: Range): Promise<Survey>;
}

/** What an overlay has of a range. The bytes are the disk's only within `held`, and the caller gets one reference to them. */
export interface OwnContent {
  readonly bytes: Uint8Array;
  readonly held: readonly Range[];
}

/** All offsets are the disk's. The caller of a change has `locked` its range, and writes whole sectors and zeroes whole blocks. */
export class Overlay implements Element {
  /** While the overlay is being merged, this gets each of the guest's changes too. */
  mergeTarget: Omit<Element, 'emptyBytes'> | null = null;
  readonly device: BlockDevice;
  readonly #marker: Uint8Array;
  readonly #used: UsedBlocks;
  readonly #zeroed: ZeroedBlocks;
  readonly #locks = createRangeLocks();
  #isLearning = false;

  constructor(device: BlockDevice, object: OverlayObject) {
    this.device = device;
    this.#marker = markerOf(object.object);
    this.#used = new UsedBlocks({
      get sizeBytes() {
        return device.sizeBytes;
      },
      survey: async (range) => object.survey?.(range) ?? unsurveyed,
    });
    this.#zeroed = new ZeroedBlocks(device, this.#used);
  }

  /** The size of the largest disk for which it has room. */
  get sizeBytes(): number {
    return diskOffsetAt(this.device.sizeBytes);
  }

  /** Runs the work when all earlier work on these blocks has ended. */
  locked<Result>(range: Range, work: () => Promise<Result>): Promise<Result> {
    const { offset, length } = wholeBlocks(range);
    return new Promise((resolve) =>
      this.#locks.acquire(offset, length, true, (release) => resolve(work().finally(release))),
    );
  }

  /** Finds out what `mayHold` needs to be precise. Null: it knows that already. */
  prepare(range: Range): Promise<void> | null {
    const used = this.#used;
    const bitmap = { offset: bitmapPlace(spanAt(range.offset)), length: blockBytes };
    const data = placed(this.#cut(range));
    if (data.length === 0 || (used.isKnown(bitmap) && used.isKnown(data))) return null;
    return used.load(bitmap).then(() => used.load(data));
  }

  /** The overlay holds nothing else of these blocks, which lie in one span. What it has to guess, it surveys for later reads. */
  mayHold(blocks: Range): readonly Range[] {
    const range = this.#cut(blocks);
    if (range.length === 0) return nothing;
    const isBlank = this.#used.isBlank(placeOf(range.offset), range.length);
    if (isBlank && this.#zeroed.hasNone(spanAt(range.offset))) return nothing;
    this.#learn(range);
    const zeroed = this.#zeroed.knownWithin(range);
    if (zeroed === null) return [range];
    const written = this.#written(range);
    return zeroed.length === 0 ? written : unionOf([...written, ...zeroed]);
  }

  /** The blocks that may have data, and those that are zeroed and have none. Rejects if a bitmap is unreadable. What is remembered takes
   * no request, so `pace` must let other work run. */
  async *contents(pace: Pace): AsyncGenerator<{ written: Range[]; zeroed: Range[] }> {
    for (let span = 0; span * spanBytes < this.sizeBytes; span += 1) {
      const range = this.#cut({ offset: span * spanBytes, length: spanBytes });
      await pace();
      await this.prepare(range);
      const bits = await this.#zeroed.within(range);
      const written = this.#written(range);
      yield { written, zeroed: differenceOf(bits, written) };
      const next = spanAt(diskOffsetAt(this.#used.nextUsed(bitmapPlace(span + 1))));
      span = next - 1;
    }
  }

  /** The parts of a range from `contents` that have got no data since. */
  unwritten(range: Range): Range[] {
    return differenceOf([range], this.#written(range));
  }

  /** For whole blocks that it `mayHold`. Rejects if their data is unreadable, or a bitmap that is needed. */
  async read(range: Range): Promise<OwnContent> {
    const { changes } = this.#used;
    const { offset, length } = placed(range);
    const stored = await promised<Uint8Array>((done) => this.device.read(offset, length, done));
    if (isPlain(stored, this.#marker)) return { bytes: stored, held: [range] };
    // The buffer may be that of a component in this thread, which decoding would change.
    const bytes = new Uint8Array(stored);
    releaseBuffer(stored);
    const written = decodeSectors(bytes, this.#marker).map((run) => ({
      offset: range.offset + run.at,
      length: run.length,
    }));
    const blank = differenceOf([range], written);
    if (blank.length === 0) return { bytes, held: written };
    if (changes === this.#used.changes) for (const one of blank) this.#used.clear(placed(one));
    // Only now: a hole that was punched during the read has its bit.
    return { bytes, held: unionOf([...written, ...(await this.#zeroed.within(range))]) };
  }

  async write(offset: number, bytes: Uint8Array, fua: boolean): Promise<void> {
    const stored = encodeSectors(bytes, this.#marker);
    const writePart = (part: Range): Promise<void> => {
      const place = placed(part);
      const own = stored.subarray(part.offset - offset, endOf(part) - offset);
      return promised((done) =>
        this.device.write(place.offset, own, fua, (error) => {
          this.#used.note(place);
          done(error);
        }),
      );
    };
    await allEnded(inSpans({ offset, length: bytes.length }).map(writePart));
  }

  /** It always frees the space. A hole before its bit would show what lies below. */
  zero(range: Range, { fua }: ZeroOptions): Promise<void> {
    const zeroPart = async (part: Range): Promise<void> => {
      await this.#zeroed.add(part);
      await this.prepare(part);
      const { offset, length } = placed(part);
      if (!fua && this.#written(part).length === 0) return;
      await promised((done) => this.device.zero(offset, length, { unmap: true, fua }, done));
      this.#used.clear({ offset, length });
    };
    return allEnded(inSpans(range).map(zeroPart));
  }

  flush(): Promise<void> {
    return promised((done) => this.device.flush(done));
  }

  /** How many bytes at the start of the range are known to have no data here. */
  async emptyBytes(range: Range): Promise<number> {
    const own = this.#cut(range);
    if (own.length === 0) return range.length;
    const place = placeOf(own.offset);
    const asked = placeOf(endOf(own) - 1) + 1 - place;
    const bytes = await new Promise<number>((done) => this.device.emptyBytes(place, asked, done));
    return bytes < asked ? diskOffsetAt(place + bytes) - range.offset : range.length;
  }

  /** How many bytes at the start of the range are known to be zeroed, as far as they have no data. */
  async zeroedBytes(range: Range): Promise<number> {
    const [part] = inSpans(this.#cut(range));
    const [run] = part ? await this.#zeroed.within(wholeBlocks(part)).catch(() => []) : [];
    return run && run.offset <= range.offset
      ? Math.min(endOf(run), endOf(range)) - range.offset
      : 0;
  }

  /** No read waits for this: a survey seeks to each scattered block, which takes seconds in a deep chain. */
  #learn(range: Range): void {
    const surveying = this.#isLearning ? null : this.prepare(range);
    if (surveying === null) return;
    this.#isLearning = true;
    void surveying.finally(() => (this.#isLearning = false));
  }

  #written(range: Range): Range[] {
    const place = placed(range);
    const shift = place.offset - range.offset;
    return this.#used
      .within(place)
      .map(({ offset, length }) => ({ offset: offset - shift, length }));
  }

  #cut(range: Range): Range {
    const length = Math.max(0, this.sizeBytes - range.offset);
    return length >= range.length ? range : { offset: range.offset, length };
  }
}

/** For a range within one span. */
function placed({ offset, length }: Range): Range {
  return { offset: placeOf(offset), length };
}
