// Tracks the heartbeats of a guest. A guest is ready from its first heartbeat on. If they stop while its process runs,
// it may be hung. A paused guest cannot send any, so its silence means nothing. Nor does time count in which
// Holdfast stalls it.

import type { Timer } from '../ports/clock.ts';
import type { Jobs } from '../ports/jobs.ts';

interface HeartbeatOptions {
  readonly jobs: Jobs;
  readonly silentAfterMs: number;
  readonly isRunning: () => boolean;
  /** See `Stalls.totalMs`. */
  readonly stalledMs: () => number;
  readonly events: {
    /** The first heartbeat, or the first after a silence. */
    responding(afterSilence: boolean): void;
    silent(forMs: number): void;
  };
}

export class GuestHeartbeat {
  readonly #options: HeartbeatOptions;
  /** The guest's silence counts from this time; null: it may never send a heartbeat. */
  #sinceMs: number | null = null;
  #isHeard = false;
  #isSilent = false;
  #wasHeard = false;
  #timer: Timer | null = null;
  #ended = false;

  constructor(options: HeartbeatOptions) {
    this.#options = options;
  }

  /** The guest has sent a heartbeat recently. */
  get isReady(): boolean {
    return this.#isHeard && !this.#isSilent;
  }

  /** The guest has sent a heartbeat since its start, however long ago. */
  get hasResponded(): boolean {
    return this.#wasHeard;
  }

  beat(): void {
    if (this.#ended) return;
    const wasReady = this.isReady;
    const afterSilence = this.#isSilent;
    this.#sinceMs = this.#unstalledMs();
    this.#isHeard = true;
    this.#wasHeard = true;
    this.#isSilent = false;
    if (!wasReady) this.#options.events.responding(afterSilence);
    this.#watch();
  }

  /** An earlier daemon or another host has received heartbeats, so silence counts from now. */
  expect(isReady = false): void {
    this.#isHeard ||= isReady;
    this.#wasHeard = true;
    this.#sinceMs = this.#unstalledMs();
    this.#watch();
  }

  /** The guest was reset. Its agent may take any time to come up, if it ever does. */
  reset(): void {
    this.agentStopped();
    this.#wasHeard = false;
  }

  /** The guest agent was stopped, so silence means nothing until the next heartbeat. */
  agentStopped(): void {
    this.#sinceMs = null;
    this.#isHeard = false;
    this.#isSilent = false;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** The guest was resumed: silence counts from now. */
  resumed(): void {
    if (this.#sinceMs !== null) this.#sinceMs = this.#unstalledMs();
  }

  end(): void {
    this.#ended = true;
    this.#timer?.cancel();
  }

  #unstalledMs(): number {
    return this.#options.jobs.clock.now() - this.#options.stalledMs();
  }

  #watch(delayMs = this.#options.silentAfterMs): void {
    const { jobs, silentAfterMs, isRunning, events } = this.#options;
    this.#timer ??= jobs.after(delayMs, () => {
      this.#timer = null;
      if (this.#ended || this.#isSilent || this.#sinceMs === null) return;
      if (!isRunning()) return this.#watch();
      const silentMs = this.#unstalledMs() - this.#sinceMs;
      if (silentMs < silentAfterMs) return this.#watch(silentAfterMs - silentMs + 1);
      this.#isSilent = true;
      events.silent(silentMs);
    });
  }
}
