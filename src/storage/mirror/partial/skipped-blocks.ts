// The blocks that could not be copied from the in-sync replica. The partial replica keeps what it has there, which
// may be the only good copy. But the two may differ, so a block that turns out to be readable is copied before a client sees it.

import type { Range } from '../../block/piece-map.ts';
import { toAll } from '../to-all.ts';

interface Skipped extends Range {
  /** Makes another attempt, which ends with `delete` if it succeeds. */
  readonly retry: (done: () => void) => void;
  /** Lets the block's region stop being active. Until then, the next writer would catch it up. */
  readonly finished: () => void;
}

export class SkippedBlocks {
  /** By offset. */
  readonly #blocks = new Map<number, Skipped>();

  get isEmpty(): boolean {
    return this.#blocks.size === 0;
  }

  within({ offset, length }: Range): Skipped[] {
    return [...this.#blocks.values()].filter(
      (one) => one.offset < offset + length && offset < one.offset + one.length,
    );
  }

  has(offset: number): boolean {
    return this.#blocks.has(offset);
  }

  add(block: Skipped): void {
    this.#blocks.set(block.offset, block);
  }

  delete(offset: number): void {
    this.#blocks.get(offset)?.finished();
    this.#blocks.delete(offset);
  }

  clear(): void {
    for (const offset of this.#blocks.keys()) this.delete(offset);
  }

  /** Tries again to copy those in the range. Returns false, and does not call back, if there are none. */
  copy(offset: number, length: number, done: () => void): boolean {
    if (this.isEmpty) return false;
    const within = this.within({ offset, length });
    if (within.length > 0) toAll(within, ({ retry }, landed) => retry(landed), done);
    return within.length > 0;
  }
}
