// Hang detection for a guest whose heartbeats have stopped. Silence alone says little: the guest agent may have crashed
// while all else keeps running. So its I/O is the second signal. A guest is hung if for some time it has sent neither a
// heartbeat, nor a disk request, nor a network frame, and has no request in flight. One that waits for a request is blocked
// on its storage, and would be on any other host. Unknown activity (the guest is paused, its disks are not open) counts as
// activity, and so do service checks that pass.
// Time in which Holdfast stalls the guest does not count at all, and a guest that waits for processors gets more time.
//
// A guest whose watchdog device has expired is hung whatever else it does, until it is reset.
//
// A guest that writes a crash dump serves neither agent nor watchdog, and may scan its memory for
// minutes. Only a long time without I/O makes it hung. One that has announced no dump gets the time that kernels
// are usually told to wait before they reboot.

import type { VmId } from '../model/ids.ts';
import type { Environment } from '../peer/environment.ts';
import { pause } from '../ports/clock.ts';
import type { DiskActivity } from '../ports/guests.ts';
import type { Job } from '../ports/jobs.ts';

/** Number of polls within `hungAfterMs`. */
const polls = 6;
/** Delay before the last poll. A daemon that has briefly stalled may read the request to kill a guest before it reads
 * the heartbeats that the guest sent meanwhile. */
const lastChanceMs = 100;
const dumpQuietMs = 10 * 60_000;
const panicQuietMs = 15_000;
/** Heartbeats from before a panic may be read this much later than its report. */
const lateHeartbeatMs = 5000;

interface HangWatchOptions extends Pick<Environment, 'clock' | 'jobs'> {
  readonly vm: VmId;
  readonly hungAfterMs: number;
  /** The guest's disk requests and frames together; null if that is unknown now. */
  readonly activity: () => Promise<DiskActivity | null>;
  /** See `Stalls.totalMs`. */
  readonly stalledMs: () => number;
  /** See `slowdownOf`. */
  readonly slowdown: () => number;
  readonly changed: (hangs: boolean) => void;
}

export class HangWatch {
  readonly #options: HangWatchOptions;
  readonly #job: Job;
  /** Grows with each `begin` and `stop`, so that the result of an older poll is ignored. */
  #round = 0;
  #requests: number | null = null;
  /** In time without stalls. */
  #quietSinceMs = 0;
  #quietForMs = 0;
  #isDumpAnnounced = false;
  #polledAtMs = 0;
  #isHung = false;
  #expiredAtMs: number | null = null;
  #panickedAtMs: number | null = null;

  constructor(options: HangWatchOptions) {
    const { vm, jobs, hungAfterMs } = options;
    this.#options = options;
    this.#job = jobs.add('hang-watch', {
      vm,
      intervalMs: hungAfterMs / polls,
      run: () => this.#poll(),
    });
  }

  get isHung(): boolean {
    return this.#isHung;
  }

  /** Why the guest counts as hung, as a clause. */
  get evidence(): string {
    const time = `${Math.round(this.#quietForMs / 1000)} s`;
    if (this.isDumpExpected) return `it has panicked, and has done no disk I/O for ${time}`;
    return this.#isExpired ? 'its watchdog has expired' : 'no heartbeat and no disk I/O';
  }

  setWatchdogExpired(isExpired: boolean): void {
    this.#expiredAtMs = isExpired ? (this.#expiredAtMs ?? this.#options.clock.now()) : null;
    this.#set(false);
  }

  /** Whether the guest's watchdog has expired in the last `ms`. */
  hasExpiredWithin(ms: number): boolean {
    return this.#options.clock.now() - (this.#expiredAtMs ?? -Infinity) <= ms;
  }

  get #isExpired(): boolean {
    return this.#expiredAtMs !== null;
  }

  get isDumpExpected(): boolean {
    return this.#panickedAtMs !== null;
  }

  /** It has panicked, has announced no dump, and has not rebooted in time. Unlike other silence, that is no guess. */
  get isDownAfterPanic(): boolean {
    return this.#isHung && this.isDumpExpected && !this.#isDumpAnnounced;
  }

  /** The guest has panicked. It is watched until it is reset or heard again. */
  expectDump(isAnnounced: boolean): void {
    this.#isDumpAnnounced ||= isAnnounced;
    if (this.isDumpExpected) return;
    this.#panickedAtMs = this.#options.clock.now();
    this.begin();
  }

  /** Returns whether that ends a panic. */
  heard(): boolean {
    const isBack = this.#options.clock.now() > (this.#panickedAtMs ?? Infinity) + lateHeartbeatMs;
    if (isBack) this.reset();
    return isBack;
  }

  /** The guest has booted again. */
  reset(): void {
    this.#panickedAtMs = null;
    this.#isDumpAnnounced = false;
    this.#expiredAtMs = null;
    this.end();
  }

  /** The guest is silent from now on. */
  begin(): void {
    this.stop();
    this.#set(false);
    this.#requests = null;
    this.#polledAtMs = this.#options.clock.now();
    this.#job.start('now');
  }

  /** The guest has sent a heartbeat, or its silence no longer means anything. */
  end(): void {
    if (this.isDumpExpected) return;
    this.stop();
    this.#set(false);
  }

  /** The guest has exited, or is being killed because it is hung. */
  stop(): void {
    this.#round += 1;
    this.#job.stop();
  }

  /** Polls once more; resolves to whether the guest is still hung. */
  async isStillHung(): Promise<boolean> {
    const round = this.#round;
    await pause(this.#options.clock, lastChanceMs);
    if (round === this.#round) await this.#poll();
    return this.#isHung;
  }

  async #poll(): Promise<void> {
    const round = this.#round;
    const activity = await this.#options.activity().catch(() => null);
    if (round !== this.#round) return;
    const { clock, hungAfterMs, stalledMs } = this.#options;
    const nowMs = clock.now();
    // A daemon that has stalled itself cannot tell whether the guest was idle.
    const isLate = nowMs - this.#polledAtMs > (2 * hungAfterMs) / polls;
    const isQuiet = activity?.inFlight === 0 && activity.requests === this.#requests;
    this.#polledAtMs = nowMs;
    this.#requests = activity?.requests ?? null;
    const unstalledMs = nowMs - stalledMs();
    if (isLate || !isQuiet) this.#quietSinceMs = unstalledMs;
    this.#quietForMs = unstalledMs - this.#quietSinceMs;
    this.#set(this.#quietForMs >= this.#timeoutMs);
  }

  get #timeoutMs(): number {
    const { hungAfterMs, slowdown } = this.#options;
    if (this.#isDumpAnnounced) return Math.max(hungAfterMs * slowdown(), dumpQuietMs);
    return (this.isDumpExpected ? panicQuietMs : hungAfterMs) * slowdown();
  }

  #set(isQuiet: boolean): void {
    const hangs = isQuiet || (this.#isExpired && !this.isDumpExpected);
    if (hangs === this.#isHung) return;
    this.#isHung = hangs;
    this.#options.changed(hangs);
  }
}
