// An even sample of the blocks that a merge writes. It tells which share of them has no space yet, at a cost that does not grow with
// their number.

import { limits } from '../limits.ts';
import { mapInPool } from '../primitives/pool.ts';

const maxSamples = 1500;
const queriesAtOnce = 64;

/** Every n-th block. The step is odd, so that it visits all places within a cluster. */
export class BlockSample {
  #count = 0;
  #blocks: number[] = [];
  #step = 1;

  add(first: number, count = 1): void {
    for (
      let at = this.#toNext(this.#count);
      at < count;
      at += 1 + this.#toNext(this.#count + at + 1)
    ) {
      this.#blocks.push(first + at);
      if (this.#blocks.length <= maxSamples) continue;
      this.#blocks = this.#blocks.filter((_, index) => index % 3 === 0);
      this.#step *= 3;
    }
    this.#count += count;
  }

  /** Estimates the size of the blocks that pass the test. */
  async bytesWhere(test: (block: number) => Promise<boolean>): Promise<number> {
    const passed = (await mapInPool(this.#blocks, queriesAtOnce, test)).filter(Boolean).length;
    return Math.ceil((this.#count * passed) / Math.max(1, this.#blocks.length)) * limits.blockBytes;
  }

  /** How far it is from the block with this number to the next that belongs in the sample. */
  #toNext(index: number): number {
    return (this.#step - (index % this.#step)) % this.#step;
  }
}
