// Copies an overlay into the element below it while the guest goes on. The overlay stays in its chain and hides all that changes
// below, so the merge can be dropped or repeated at any point. See docs/internals/protocols/overlays.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import { BlockSample } from '../../model/storage/block-sample.ts';
import { releaseBuffer, retainBuffer } from '../../ports/buffers.ts';
import type { MergeProgress } from '../../ports/hypervisor/disk-layers.ts';
import type { Range } from '../block/piece-map.ts';
import { differenceOf, endOf } from '../block/range-lists.ts';
import { zeroRuns } from '../block/zero-runs.ts';
import { type Element } from './element.ts';
import type { Overlay, Pace } from './overlay.ts';

const { blockBytes } = limits;
const pieceBytes = 256 * 1024;
const piecesAtOnce = 16;

type Step = { readonly range: Range; readonly isZeroed: boolean };

/** Estimates the space that the merge takes on each replica of `below`. */
export async function estimateMerge(layer: Overlay, below: Element, pace: Pace): Promise<number> {
  const sample = new BlockSample();
  for await (const { written } of layer.contents(pace))
    for (const { offset, length } of written) sample.add(offset / blockBytes, length / blockBytes);
  return sample.bytesWhere(async (block) => {
    const range = { offset: block * blockBytes, length: blockBytes };
    return (await layer.emptyBytes(range)) === 0 && (await below.emptyBytes(range)) > 0;
  });
}

export class OverlayMerge {
  readonly #layer: Overlay;
  readonly #below: Element;
  readonly #pace: Pace;
  /** The requests to `below` that are in flight, each with the function that ends the wait for it. */
  readonly #requests = new Map<Promise<void>, () => void>();
  /** Resolves when nothing of this merge or an earlier one can reach `below` any more. */
  #drained: Promise<unknown>;
  #copiedBytes = 0;
  #totalBytes = 0;
  #failure: HoldfastError | null = null;
  /** `durable`: the guest's flushes cover `below` too, and its errors are the guest's. */
  #phase: 'copying' | 'copied' | 'durable' | 'ended' = 'copying';

  /** `below` has room for all that the overlay holds. */
  constructor(layer: Overlay, below: Element, pace: Pace, earlier: OverlayMerge | null) {
    this.#layer = layer;
    this.#below = below;
    this.#pace = pace;
    earlier?.end();
    this.#drained = earlier === null ? Promise.resolve() : earlier.#drained;
    this.#copy().catch((error: unknown) => {
      this.#failure ??= asHoldfastError(error);
    });
  }

  /** Throws if the merge has failed. */
  progress(): MergeProgress {
    this.#assertSound();
    const totalBytes = Math.max(this.#totalBytes, this.#copiedBytes);
    return { copiedBytes: this.#copiedBytes, totalBytes, isReady: this.#phase !== 'copying' };
  }

  /** When this resolves, the disk has the same flushed content without the overlay as with it, and that stays so until `end`. */
  async complete(): Promise<void> {
    if (!this.progress().isReady) throw new HoldfastError('internal', 'the merge is not ready');
    this.#phase = 'durable';
    await this.#earlierChanges();
    await this.#below.flush();
    this.#assertSound();
  }

  /** The guest no longer waits for `below`, whose device may be full. */
  end(): void {
    if (this.#phase === 'ended') return;
    this.#phase = 'ended';
    this.#layer.mergeTarget = null;
    this.#drained = Promise.allSettled([this.#drained, ...this.#requests.keys()]);
    for (const stopWaiting of this.#requests.values()) stopWaiting();
  }

  async #copy(): Promise<void> {
    await this.#drained;
    this.#assertSound();
    const isDurable = (): boolean => this.#phase === 'durable';
    this.#layer.mergeTarget = {
      write: (offset, bytes, fua) => this.#write(offset, bytes, fua && isDurable()),
      zero: (range, { unmap, fua }) =>
        this.#send(() => this.#below.zero(range, { unmap, fua: fua && isDurable() })),
      flush: async () => (isDurable() ? this.#send(() => this.#below.flush()) : undefined),
    };
    await this.#earlierChanges();
    for await (const { written } of this.#layer.contents(this.#pace)) {
      this.#assertSound();
      this.#totalBytes += written.reduce((sum, { length }) => sum + length, 0);
    }
    await mapInPool(this.#steps(), piecesAtOnce, ({ range, isZeroed }) =>
      this.#layer.locked(range, async () => {
        this.#assertSound();
        await (isZeroed ? this.#copyZeros(range) : this.#copyData(range));
      }),
    );
    // What the guest's flushes will wait for is little then.
    await this.#send(() => this.#below.flush());
    this.#assertSound();
    this.#phase = 'copied';
  }

  async *#steps(): AsyncGenerator<Step> {
    for await (const { written, zeroed } of this.#layer.contents(this.#pace)) {
      for (const range of zeroed) yield { range, isZeroed: true };
      for (const range of piecesOf(written)) yield { range, isZeroed: false };
    }
  }

  async #copyZeros(range: Range): Promise<void> {
    const holes = this.#layer.unwritten(range);
    await allEnded(holes.map((hole) => this.#unmap(hole)));
    for (const piece of piecesOf(differenceOf([range], holes))) await this.#copyData(piece);
  }

  async #copyData(range: Range): Promise<void> {
    const { bytes, held } = await this.#layer.read(range);
    const copy = (run: Range): Promise<void>[] => {
      const content = bytes.subarray(run.offset - range.offset, endOf(run) - range.offset);
      return zeroRuns(content, run.offset, blockBytes).map(({ at, length, isZero }) => {
        const offset = run.offset + at;
        if (isZero && offset % blockBytes === 0 && length % blockBytes === 0)
          return this.#unmap({ offset, length });
        return this.#write(offset, content.subarray(at, at + length), false);
      });
    };
    await allEnded(held.flatMap(copy));
    releaseBuffer(bytes);
    this.#copiedBytes += range.length;
  }

  #unmap(range: Range): Promise<void> {
    return this.#send(() => this.#below.zero(range, { unmap: true, fua: false }));
  }

  #write(offset: number, bytes: Uint8Array, fua: boolean): Promise<void> {
    return this.#send(() => {
      retainBuffer(bytes);
      return this.#below.write(offset, bytes, fua).finally(() => releaseBuffer(bytes));
    });
  }

  #send(request: () => Promise<void>): Promise<void> {
    if (this.#phase === 'ended') return Promise.resolve();
    return new Promise((resolve, reject) => {
      const sent: Promise<void> = request()
        .then(resolve, (error: unknown) => {
          this.#failure ??= asHoldfastError(error);
          if (this.#phase === 'durable') reject(this.#failure);
          else resolve();
        })
        .finally(() => this.#requests.delete(sent));
      this.#requests.set(sent, resolve);
    });
  }

  #earlierChanges(): Promise<void> {
    return this.#layer.locked({ offset: 0, length: this.#layer.sizeBytes }, async () => {});
  }

  #assertSound(): void {
    if (this.#failure !== null) throw this.#failure;
    if (this.#phase === 'ended') throw new HoldfastError('stopped', 'the merge was cancelled');
  }
}

function* piecesOf(runs: readonly Range[]): Generator<Range> {
  for (const run of runs)
    for (let offset = run.offset; offset < endOf(run); offset += pieceBytes)
      yield { offset, length: Math.min(pieceBytes, endOf(run) - offset) };
}
