// Repeats a step for as long as it has work, and sleeps otherwise. An idle cluster pays nothing for it.

import type { Timer } from '../../ports/clock.ts';
import type { HostContext } from '../context/host.ts';

export const pollIntervalMs = 250;

export class Poller {
  readonly #context: Pick<HostContext, 'clock' | 'log'>;
  readonly #step: () => boolean;
  #timer: Timer | null = null;
  #isRunning = false;

  /** `step` returns whether work is left. */
  constructor(context: Pick<HostContext, 'clock' | 'log'>, step: () => boolean) {
    this.#context = context;
    this.#step = step;
  }

  start(): void {
    this.#isRunning = true;
    this.#run();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
  }

  wake(): void {
    if (!this.#isRunning) return;
    this.#timer ??= this.#context.clock.after(pollIntervalMs, () => this.#run());
  }

  #run(): void {
    this.#timer = null;
    try {
      if (!this.#step()) return;
    } catch (error) {
      this.#context.log.error(`a step of maintenance or shutdown failed: ${String(error)}`);
    }
    this.wake();
  }
}
