// What a component does because time has passed, and not because its writer asks: it has the header vouch for a log that
// keeps growing, and when it is idle, it ends its checkpoint and releases its held marks.

import type { Timer } from '../../ports/clock.ts';
import type { Assembly } from './assemble.ts';
import type { ReadTimeout } from './block-reads.ts';
import type { Ring } from './ring/ring.ts';

/** A flush has the header vouch for the log if no cleared mark has done that for so long. */
const vouchEveryMs = 5000;
/** Longer than a guest's file system waits between two commits of its journal. */
const holdWhileIdleMs = 10_000;

interface Parts extends Pick<Assembly, 'intent' | 'logged'> {
  readonly ring: Ring;
  readonly timeout: ReadTimeout | null;
}

export class Housekeeping {
  readonly #parts: Parts;
  #idleTimer: Timer | null = null;
  #unvouchedSinceMs: number | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The writer has cleared marks, or called them equal. */
  onSettled(): void {
    this.#unvouchedSinceMs = null;
    this.runIfIdle();
  }

  /** A region that is written all the time never has its mark cleared. */
  onFlushed(): void {
    const { logged, timeout } = this.#parts;
    if (timeout === null || logged?.isUnvouched !== true) return;
    const nowMs = timeout.clock.now();
    this.#unvouchedSinceMs ??= nowMs;
    if (nowMs - this.#unvouchedSinceMs < vouchEveryMs) return;
    this.#unvouchedSinceMs = null;
    logged.vouch().catch(() => undefined);
  }

  runIfIdle(): void {
    const { intent, logged, ring, timeout } = this.#parts;
    if (!intent.isIdle || !ring.isEmpty) return;
    logged?.onIdle();
    this.#idleTimer?.cancel();
    if (timeout === null || !intent.isHolding) return;
    this.#idleTimer = timeout.clock.after(holdWhileIdleMs, () => {
      if (intent.isIdle) intent.releaseHeld();
    });
  }

  close(): void {
    this.#idleTimer?.cancel();
  }
}
