// Quiesces a disk: defers new requests until none is in flight, so that an action can run between requests.

import type { DiskState } from './disk-state.ts';

/** How long requests may be deferred while others are in flight: one that waits for an unreachable host must not block
 * all others. */
const maxQuiesceMs = 1000;

export class Quiesce {
  private readonly state: DiskState;
  private deferred: (() => void)[] | null = null;

  constructor(state: DiskState) {
    this.state = state;
  }

  get isActive(): boolean {
    return this.deferred !== null;
  }

  /** Defers a request until the disk resumes. Call this only while `isActive`. */
  defer(request: () => void): void {
    this.deferred?.push(request);
  }

  /** Runs the action while no request is in flight, and defers new ones until it is done. Resolves to false if the
   * requests in flight did not complete in time, or if the disk is already quiesced. */
  async whileIdle(action: () => Promise<void>): Promise<boolean> {
    if (this.isActive) return false; // whoever quiesced the disk resumes it
    this.deferred = [];
    try {
      const isIdle = await this.isIdleSoon();
      if (isIdle) await action();
      return isIdle;
    } finally {
      this.resume();
    }
  }

  resume(): void {
    const deferred = this.deferred ?? [];
    this.deferred = null;
    for (const resume of deferred) resume();
  }

  private isIdleSoon(): Promise<boolean> {
    return new Promise((resolve) => {
      const limit = this.state.options.clock.after(maxQuiesceMs, () => resolve(false));
      this.state.io.idle(() => {
        limit.cancel();
        resolve(true);
      });
    });
  }
}
