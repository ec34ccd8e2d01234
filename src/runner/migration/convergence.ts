// Decides when the copying of a guest's memory is hopeless. The bound is on the volume sent, not on time, so it holds for
// any memory size and bandwidth.

import type { TransferProgress } from '../../model/ha/migration.ts';
import { roundSize } from '../../model/quantities.ts';

/** How many times the guest's memory may be sent. Auto-converge needs many passes to reach its strongest throttle. */
const maxPasses = { throttled: 25, plain: 5 } as const;
/** A small guest is given this time, however often it is sent: its load may be a short burst. */
const minCopyMs = 30_000;
const maxStallMs = 20_000;

export class Convergence {
  readonly #isThrottled: boolean;
  readonly #beganAtMs: number;
  #advancedAtMs: number;
  #progress: TransferProgress | null = null;

  constructor(isThrottled: boolean, nowMs: number) {
    this.#isThrottled = isThrottled;
    this.#beganAtMs = nowMs;
    this.#advancedAtMs = nowMs;
  }

  report(progress: TransferProgress, nowMs: number): void {
    if (progress.sentBytes > (this.#progress?.sentBytes ?? 0)) this.#advancedAtMs = nowMs;
    this.#progress = progress;
  }

  /** Why the migration is to be aborted; null if it may continue. */
  problem(nowMs: number): string | null {
    if (nowMs - this.#advancedAtMs >= maxStallMs) {
      return `no memory was sent for ${maxStallMs / 1000} s`;
    }
    if (this.#progress === null || nowMs - this.#beganAtMs < minCopyMs) return null;
    const { sentBytes, totalBytes } = this.#progress;
    const passes = maxPasses[this.#isThrottled ? 'throttled' : 'plain'];
    if (totalBytes === 0 || sentBytes < passes * totalBytes) return null;
    const remedy = this.#isThrottled ? 'more bandwidth' : 'auto-converge or more bandwidth';
    return `the guest changes its memory faster than it is sent (${roundSize(sentBytes)} so far); it needs ${remedy}`;
  }
}
