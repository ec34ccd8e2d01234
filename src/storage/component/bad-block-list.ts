// The bad blocks that a component lists in its header. Such a block keeps the checksum that it should have, so a copy that
// turns up later can be verified. Being listed, it never passes for a write that a crash has torn.
// docs/internals/protocols/checksums.md, "Bad blocks".

import type { InFlight } from '../../model/primitives/in-flight.ts';
import { batched } from '../../model/primitives/mutex.ts';
import type { ComponentHeader } from './header.ts';

/** So many fit into the header beside the most former sizes. */
const maxListed = 32;

export class BadBlockList {
  readonly blocks: Set<number>;
  /** Blocks that a read has found bad, and that are not listed yet. */
  readonly #found = new Set<number>();
  readonly #save: () => Promise<void>;
  readonly #inFlight: InFlight;

  constructor(header: ComponentHeader, inFlight: InFlight) {
    this.#inFlight = inFlight;
    this.blocks = new Set(header.meta.badBlocks);
    this.#save = batched(() => header.change({ badBlocks: [...this.blocks] }));
  }

  /** Resolves to true when the block is listed durably, and to false if the list is full. */
  async add(block: number): Promise<boolean> {
    if (this.blocks.size >= maxListed && !this.blocks.has(block)) return false;
    this.blocks.add(block);
    await this.#save();
    return true;
  }

  get hasFound(): boolean {
    return this.#found.size > 0;
  }

  noteFound(block: number): void {
    if (this.#found.size < maxListed) this.#found.add(block);
  }

  /** Lists the found blocks as far as they fit, except for those from `first` up to `end`, which are being written. */
  listFound(first: number, end: number): void {
    const others = [...this.#found].filter((block) => block < first || block >= end);
    this.#found.clear();
    this.#inFlight.began();
    void Promise.allSettled(others.map((one) => this.add(one))).then(() => this.#inFlight.ended());
  }

  async remove(blocks: readonly number[]): Promise<void> {
    const before = this.blocks.size;
    for (const block of blocks) this.blocks.delete(block);
    if (this.blocks.size < before) await this.#save();
  }
}
