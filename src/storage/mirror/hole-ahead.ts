// Read-ahead for holes. QEMU asks about 2 GiB at a time, so a scan of an empty 16 TiB would take 8,192 queries of a replica.
// Instead a long query goes to the end of the stripe, and the rest of its hole answers those that continue the scan.
// docs/internals/protocols/disk.md, "Skipping holes".

import { limits } from '../../model/limits.ts';
import type { EmptyQuery } from '../block/hole-skipper.ts';
import type { Stripe } from './copy/stripe.ts';

const minScanBytes = 64 * 1024 * 1024;
/** A query that reaches no replica cannot notice what has happened there. */
const maxAgeMs = 1000;

interface Hole {
  readonly offset: number;
  readonly end: number;
  readonly foundAtMs: number;
}

type Context = Pick<Stripe, 'clock' | 'gate' | 'dirty' | 'closed' | 'sizeBytes'>;

export class HoleAhead {
  readonly #stripe: Context;
  readonly #query: EmptyQuery;
  #kept: { readonly hole: Hole; readonly endWatch: () => number } | null = null;

  constructor(stripe: Context, query: EmptyQuery) {
    this.#stripe = stripe;
    this.#query = query;
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    const { clock, gate, closed, sizeBytes } = this.#stripe;
    if (length < minScanBytes) return this.#query(offset, length, done);
    const answer = ({ end, foundAtMs }: Hole): void => {
      if (end > offset + length) this.#keep({ offset: offset + length, end, foundAtMs });
      done(Math.min(length, end - offset));
    };
    // Deferred, or a walk over the hole would recurse.
    clock.defer(() => {
      const [hole, nowMs] = [this.#take(), clock.now()];
      const isCovered = hole?.offset === offset && offset + length <= hole.end;
      if (isCovered && nowMs - hole.foundAtMs < maxAgeMs && gate.isOpen() && closed.isEmpty)
        return answer(hole);
      this.#query(offset, Math.max(length, sizeBytes() - offset), (bytes) =>
        answer({ offset, end: offset + bytes, foundAtMs: nowMs }),
      );
    });
  }

  #keep(hole: Hole): void {
    this.#take();
    const endWatch = this.#stripe.dirty.watch(Math.floor(hole.offset / limits.regionBytes));
    this.#kept = { hole, endWatch };
  }

  /** The hole ends at the first region that has had a write since. */
  #take(): Hole | null {
    if (this.#kept === null) return null;
    const { hole, endWatch } = this.#kept;
    this.#kept = null;
    return { ...hole, end: Math.min(hole.end, endWatch() * limits.regionBytes) };
  }
}
