// Timer coalescing for periodic work. Waking an idle process costs more than most of what it then does, so rounds fall
// on multiples of their interval, and share one timer. The multiples are those of the wall clock: where hosts agree on
// it, their heartbeats also arrive together. It sets only the phase, so no step of it can lengthen an interval.

import type { Clock, Timer } from '../ports/clock.ts';

/** Intervals that are multiples of this one fall on its multiples. */
const commonStepMs = 500;
/** The wall clock counts whole milliseconds, and is read after the other one. */
const toleranceMs = 2;

interface Tick {
  readonly dueMs: number;
  readonly timer: Timer;
  readonly rounds: Set<{ readonly callback: () => void }>;
}

export class Ticks {
  readonly #clock: Pick<Clock, 'now' | 'wallTime' | 'after'>;
  /** By their wall time. */
  readonly #ticks = new Map<number, Tick>();

  constructor(clock: Pick<Clock, 'now' | 'wallTime' | 'after'>) {
    this.#clock = clock;
  }

  add(intervalMs: number, callback: () => void): Timer {
    const stepMs = intervalMs % commonStepMs === 0 ? commonStepMs : intervalMs;
    const [nowMs, wallMs] = [this.#clock.now(), this.#clock.wallTime()];
    const at = Math.floor((wallMs + intervalMs) / stepMs) * stepMs;
    const delayMs = at - wallMs;
    const known = this.#ticks.get(at);
    const fits = known !== undefined && Math.abs(known.dueMs - nowMs - delayMs) <= toleranceMs;
    const tick = fits ? known : this.#open(at, nowMs, delayMs);
    const round = { callback };
    tick.rounds.add(round);
    return {
      cancel: () => {
        if (tick.rounds.delete(round) && tick.rounds.size === 0) this.#close(at, tick);
      },
    };
  }

  #open(at: number, nowMs: number, delayMs: number): Tick {
    const timer = this.#clock.after(delayMs, () => {
      this.#close(at, tick);
      for (const { callback } of tick.rounds) callback();
    });
    const tick: Tick = { dueMs: nowMs + delayMs, timer, rounds: new Set() };
    this.#ticks.set(at, tick);
    return tick;
  }

  #close(at: number, tick: Tick): void {
    tick.timer.cancel();
    if (this.#ticks.get(at) === tick) this.#ticks.delete(at);
  }
}
