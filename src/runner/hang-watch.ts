// Decides whether a guest that has fallen silent hangs. Silence alone says little: the program that reports in the
// guest may have ended while all else goes on. So the guest's disks are the second witness. A guest hangs if for some
// time it has neither been heard nor asked its disks for anything, and waits for no answer. One that waits for an
// answer hangs on its storage, and would do so on any other host. If nothing can be told (the guest is paused, its
// disks are not open), that counts as activity.

import { type Clock, pause, type Timer } from '../ports/clock.ts';
import type { DiskActivity } from '../ports/guests.ts';

/** How many looks there are in the time after which a silent guest hangs. */
const looks = 6;
/** Pause before the last look. A daemon that stood still for a moment may read the order to end a guest before it
 * reads what the guest said meanwhile. */
const lastChanceMs = 100;

export class HangWatch {
  readonly #clock: Clock;
  readonly #hungAfterMs: number;
  readonly #activity: () => Promise<DiskActivity | null>;
  readonly #changed: (hangs: boolean) => void;
  #timer: Timer | null = null;
  /** Grows with each beginning and end, so that the answer to an older question is ignored. */
  #round = 0;
  #requests: number | null = null;
  #quietSinceMs = 0;
  #lookedAtMs = 0;
  #hangs = false;

  constructor(options: {
    readonly clock: Clock;
    readonly hungAfterMs: number;
    /** What the guest has asked of its disks; null: that can not be told now. */
    readonly activity: () => Promise<DiskActivity | null>;
    readonly changed: (hangs: boolean) => void;
  }) {
    this.#clock = options.clock;
    this.#hungAfterMs = options.hungAfterMs;
    this.#activity = options.activity;
    this.#changed = options.changed;
  }

  get hangs(): boolean {
    return this.#hangs;
  }

  /** The guest is silent from now on. */
  begin(): void {
    this.end();
    this.#requests = null;
    this.#lookedAtMs = this.#clock.now();
    void this.#lookAgain();
  }

  /** The guest is heard, or its silence says nothing any more. */
  end(): void {
    this.stop();
    this.#set(false);
  }

  /** The guest has ended, or is being ended because it hangs. */
  stop(): void {
    this.#round += 1;
    this.#timer?.cancel();
  }

  /** Looks once more; resolves to whether the guest still hangs. */
  async stillHangs(): Promise<boolean> {
    const round = this.#round;
    await pause(this.#clock, lastChanceMs);
    if (round === this.#round) await this.#look();
    return this.#hangs;
  }

  async #lookAgain(): Promise<void> {
    const round = this.#round;
    await this.#look();
    if (round !== this.#round) return;
    const again = () => void this.#lookAgain();
    this.#timer = this.#clock.after(this.#hungAfterMs / looks, again);
  }

  async #look(): Promise<void> {
    const round = this.#round;
    const activity = await this.#activity().catch(() => null);
    if (round !== this.#round) return;
    const nowMs = this.#clock.now();
    // A daemon that stood still itself has not seen whether the guest did.
    const isLate = nowMs - this.#lookedAtMs > (2 * this.#hungAfterMs) / looks;
    const isQuiet = activity?.inFlight === 0 && activity.requests === this.#requests;
    this.#lookedAtMs = nowMs;
    this.#requests = activity?.requests ?? null;
    if (isLate || !isQuiet) this.#quietSinceMs = nowMs;
    this.#set(nowMs - this.#quietSinceMs >= this.#hungAfterMs);
  }

  #set(hangs: boolean): void {
    if (hangs === this.#hangs) return;
    this.#hangs = hangs;
    this.#changed(hangs);
  }
}
