// Holds requests back for a moment, until none is in flight, so that something can be done between them.

import type { DiskState } from './disk-state.ts';

/** How long requests may be held back while others are in flight: a request that waits for a host that is away must not
 * make all others wait. */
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

  /** Keeps a request until the hold ends. To be called only while the hold is on. */
  defer(request: () => void): void {
    this.deferred?.push(request);
  }

  /** Runs the action while no request is in flight, and holds new ones back until it is done. Resolves to false if the
   * requests in flight did not end soon enough, or if requests are held for something else. */
  async whileIdle(action: () => Promise<void>): Promise<boolean> {
    if (this.isActive) return false; // whoever began the hold lets its requests go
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
