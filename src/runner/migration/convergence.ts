// Raises the allowed downtime of a busy guest in steps, and decides when the copying of its memory is hopeless. Both go
// by what was sent, not by time, so they hold for any memory size and bandwidth.

import {
  defaultMaxDowntimeMs,
  firstDowntimeMs,
  type MigrationLimits,
  type TransferProgress,
} from '../../model/ha/migration.ts';
import { roundSize } from '../../model/quantities.ts';

/** How many times the guest's memory may be sent. Auto-converge needs many passes to reach its strongest throttle. */
const maxPasses = { throttled: 25, plain: 5 } as const;
/** QEMU's strongest throttle, under which a guest does no useful work. */
const fullThrottlePercent = 99;
/** Under that throttle, this many times the most that was left may be sent. So each pass must be a quarter shorter. */
const maxPassesAtFullThrottle = 4;
/** A small guest is given this time, however often it is sent: its load may be a short burst. */
const minCopyMs = 30_000;
const maxStallMs = 20_000;
/** The first pass is long, so a quiet guest may need a second. */
const freePasses = 2;

export class Convergence {
  readonly #isThrottled: boolean;
  readonly #beganAtMs: number;
  readonly #limits: MigrationLimits;
  #advancedAtMs: number;
  #progress: TransferProgress | null = null;
  #fullThrottle: {
    readonly sinceMs: number;
    readonly sentBytes: number;
    leftBytes: number;
  } | null = null;

  constructor(limits: MigrationLimits, nowMs: number) {
    this.#isThrottled = limits.autoConverge ?? true;
    this.#limits = limits;
    this.#beganAtMs = nowMs;
    this.#advancedAtMs = nowMs;
  }

  report(progress: TransferProgress, nowMs: number): void {
    if (progress.sentBytes > (this.#progress?.sentBytes ?? 0)) this.#advancedAtMs = nowMs;
    this.#progress = progress;
    const { throttlePercent, sentBytes, remainingBytes } = progress;
    if (throttlePercent < fullThrottlePercent) return;
    this.#fullThrottle ??= { sinceMs: nowMs, sentBytes, leftBytes: 0 };
    this.#fullThrottle.leftBytes = Math.max(this.#fullThrottle.leftBytes, remainingBytes);
  }

  /** Doubles with each further pass, so it is at its limit before auto-converge throttles hard. Null: not raised. */
  raisedDowntimeMs(): number | null {
    const { maxDowntimeMs = defaultMaxDowntimeMs } = this.#limits;
    const firstMs = firstDowntimeMs(this.#limits);
    const steps = (this.#progress?.passes ?? 0) - freePasses;
    const allowedMs = Math.min(maxDowntimeMs, firstMs * 2 ** steps);
    return allowedMs > firstMs ? allowedMs : null;
  }

  /** Why the migration is to be aborted; null if it may continue. */
  problem(nowMs: number): string | null {
    if (nowMs - this.#advancedAtMs >= maxStallMs) {
      return `no memory was sent for ${maxStallMs / 1000} s`;
    }
    if (this.#progress === null || nowMs - this.#beganAtMs < minCopyMs) return null;
    const { sentBytes, totalBytes } = this.#progress;
    const passes = maxPasses[this.#isThrottled ? 'throttled' : 'plain'];
    const full = this.#fullThrottle;
    const isThrottledInVain =
      full !== null &&
      nowMs - full.sinceMs >= minCopyMs &&
      sentBytes - full.sentBytes > maxPassesAtFullThrottle * full.leftBytes;
    if (!isThrottledInVain && (totalBytes === 0 || sentBytes < passes * totalBytes)) return null;
    const remedy = this.#isThrottled ? 'more bandwidth' : 'auto-converge, more bandwidth';
    return `the guest changes its memory faster than it is sent (${roundSize(sentBytes)} so far); it needs ${remedy} or a higher downtime limit`;
  }
}
