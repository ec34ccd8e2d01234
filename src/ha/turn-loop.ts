// Runs HA's turns: when the next one is due, and once after any number of events.

import type { Clock, Timer } from '../ports/clock.ts';

export class TurnLoop {
  isRunning = false;
  readonly #clock: Clock;
  readonly #turn: (nowMs: number) => number;
  #isDue = false;
  #timer: Timer | null = null;
  #tick: Timer | undefined;

  /** `turn` returns the delay until the next turn. */
  constructor(clock: Clock, turn: (nowMs: number) => number) {
    this.#clock = clock;
    this.#turn = turn;
  }

  schedule(): void {
    if (this.#isDue || !this.isRunning) return;
    this.#isDue = true;
    this.#clock.defer(() => this.run());
  }

  /** Also runs a turn with the daemon's other periodic work, if the clock gathers that. Replaces the last such call. */
  runAtTick(intervalMs: number, before: () => void): void {
    this.#tick?.cancel();
    this.#tick = this.#clock.tick?.(intervalMs, () => {
      before();
      this.run();
    });
  }

  run(): void {
    this.#isDue = false;
    if (!this.isRunning) return;
    const delayMs = this.#turn(this.#clock.now());
    this.#timer?.cancel();
    this.#timer = this.#clock.after(delayMs, () => this.run());
  }

  stop(): void {
    this.isRunning = false;
    this.#tick?.cancel();
    this.#timer?.cancel();
  }
}
