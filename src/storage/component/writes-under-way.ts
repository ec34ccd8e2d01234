// The writes that a component has admitted and not completed. A block's checksum changes before its data does, so
// whoever reads without a lock, as the scrub does, learns nothing about the blocks that were being written meanwhile.

import { limits } from '../../model/limits.ts';

const { blockBytes } = limits;

interface Range {
  readonly offset: number;
  readonly length: number;
}

export class WritesUnderWay {
  readonly #writes = new Set<Range>();
  /** For each check in progress: the writes that it has met so far. */
  readonly #checks = new Set<Range[]>();

  began(write: Range): void {
    this.#writes.add(write);
    for (const met of this.#checks) met.push(write);
  }

  ended(write: Range): void {
    this.#writes.delete(write);
  }

  /** `check` finds the offsets of blocks. Returns those that no write has touched at any time during it. */
  async untouched(check: () => Promise<number[]>): Promise<number[]> {
    const met = [...this.#writes];
    this.#checks.add(met);
    try {
      return (await check()).filter(
        (at) => !met.some(({ offset, length }) => offset < at + blockBytes && at < offset + length),
      );
    } finally {
      this.#checks.delete(met);
    }
  }
}
