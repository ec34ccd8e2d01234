// Reads a range of a component's data file, and verifies it. The caller has checked the writer's token and the range.

import { limits } from '../../model/limits.ts';
import type { ReadDone } from '../block/block-device.ts';
import type { Assembly } from './assemble.ts';
import { componentError } from './errors.ts';
import type { Fencing } from './fencing.ts';
import type { Ring } from './ring/ring.ts';

const { blockBytes } = limits;

/** True: an unsettled block is accepted as it is. `unchecked` only fails if the device does. `last`: see `ReadComponent.isLast`. */
export type Adoption = boolean | 'unchecked' | 'last';

interface Parts extends Pick<Assembly, 'blocks' | 'sums' | 'badList' | 'intent' | 'logged'> {
  readonly name: string;
  readonly fencing: Fencing;
  readonly ring: Ring;
}

export class ReadPath {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  read(token: string, offset: number, length: number, adopt: Adoption, done: ReadDone): void {
    const { name, blocks, fencing } = this.#parts;
    fencing.reading.began();
    const first = Math.floor(offset / blockBytes);
    const last = Math.floor((offset + length - 1) / blockBytes);
    blocks.read(first, last, (error, whole) => {
      fencing.reading.ended();
      if (blocks.isClosed) return done(fencing.fencedError(), whole);
      if (error !== null) return done(componentError(error, name), whole);
      const from = offset - first * blockBytes;
      const bytes = length === whole.length ? whole : whole.subarray(from, from + length);
      if (adopt === 'unchecked') return done(null, bytes);
      const mismatch = blocks.mismatch(first, whole, adopt === true);
      if (mismatch?.code === 'bad-block' && adopt === 'last' && token === fencing.token)
        this.#onBadBlock(first);
      done(mismatch, bytes);
    });
  }

  /** After a crash, a bad block in an active region would pass for a torn write unless it is listed. An idle component
   * lists it only with the next write, because a failing drive may still serve reads as long as nothing is synced. */
  #onBadBlock(block: number): void {
    const { badList, intent, logged, sums, ring } = this.#parts;
    if (logged === null || sums.knownBad(block, block).length > 0) return;
    badList.noteFound(block);
    if (!intent.isIdle || intent.isHolding || !ring.isEmpty) badList.listFound(0, 0);
  }
}
