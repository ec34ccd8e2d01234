// A simulated process, such as one run of the daemon. Timers, frames and disk completions reach the program through it.
// It can be frozen (SIGSTOP: input is queued) or dead (input is dropped, and the program's remaining actions have no
// effect).

import type { Clock } from '../../ports/clock.ts';
import type { Receiver, VirtualTime } from './time.ts';

/** The monotonic clock of a machine since its boot; it runs at its own rate. */
export class MachineClock {
  readonly #time: VirtualTime;
  readonly #bootedAtMs: number;
  /** How much faster than true time it runs, as a fraction. */
  readonly drift: number;
  /** How wrong the machine's wall clock is. */
  readonly wall: { readonly aheadMs: number };

  constructor(time: VirtualTime, drift: number, wall = { aheadMs: 0 }) {
    this.wall = wall;
    this.#time = time;
    this.drift = drift;
    this.#bootedAtMs = time.now();
  }

  now(): number {
    return (this.#time.now() - this.#bootedAtMs) * (1 + this.drift);
  }

  /** The true time that passes while this clock advances by `delayMs`. */
  trueDelay(delayMs: number): number {
    // Slightly more, so that rounding never lets a timer fire early.
    return delayMs <= 0 ? 0 : delayMs / (1 + this.drift) + 1e-6;
  }
}

/** 2026-01-01: the machines' wall time when the world begins. */
const wallTimeAtStart = 1_767_225_600_000;

export class Process implements Receiver, Clock {
  readonly #time: VirtualTime;
  readonly #clock: MachineClock;
  readonly #turnMs: number;
  readonly #phase: number;
  /** Called with what the program throws; null: that is a fault of the simulator. */
  onError: ((error: unknown) => void) | null = null;
  /** From local streams. */
  chunksRead = 0;
  #state: 'running' | 'frozen' | 'dead' = 'running';
  readonly #threads: Process[] = [];
  /** This thread does not run even while its process does. */
  #isStuck = false;
  #isStopped = false;
  #held: (() => void)[] = [];
  #heldTimers: (() => void)[] = [];
  readonly #timers: Receiver = {
    receive: (callback, timer) => {
      // One of them may cancel another when the program resumes.
      if (this.#state === 'frozen') this.#heldTimers.push(() => timer?.callback?.());
      else this.receive(callback);
    },
  };

  /** `turnMs`: a busy event loop looks at its timers only this often, while everything else reaches it at once; 0: it
   * is not busy. `phase`: when its turns begin, as a fraction of `turnMs`. */
  constructor(time: VirtualTime, clock: MachineClock, turnMs = 0, phase = 0) {
    this.#time = time;
    this.#clock = clock;
    this.#turnMs = turnMs;
    this.#phase = phase;
  }

  get isAlive(): boolean {
    return this.#state !== 'dead';
  }

  get isFrozen(): boolean {
    return this.#state === 'frozen';
  }

  receive(callback: () => void): void {
    if (this.#state === 'frozen') this.#held.push(callback);
    if (this.#state !== 'running') return;
    try {
      callback();
    } catch (error) {
      if (this.onError === null) throw error;
      this.onError(error);
    }
  }

  /** Another thread of this process, which is frozen, thawed and killed with it. */
  newThread(): Process {
    const thread = new Process(this.#time, this.#clock, this.#turnMs, this.#phase);
    thread.onError = this.onError;
    if (!this.isAlive) thread.kill();
    else if (this.#isStopped) thread.freeze();
    this.#threads.push(thread);
    return thread;
  }

  /** Stops only this thread for a while, as an endless loop or a blocking call would. */
  stick(forMs: number): void {
    if (this.#isStuck) return;
    this.#isStuck = true;
    this.#update();
    this.#time.after(forMs, () => {
      this.#isStuck = false;
      this.#update();
    });
  }

  freeze(): void {
    this.#setStopped(true);
  }

  /** Delivers what waited, in the order in which it came; but timers first, as on a real event loop. */
  thaw(): void {
    this.#setStopped(false);
  }

  #setStopped(isStopped: boolean): void {
    for (const thread of [this, ...this.#threads]) {
      thread.#isStopped = isStopped;
      thread.#update();
    }
  }

  #update(): void {
    if (this.#state === 'dead') return;
    this.#state = this.#isStopped || this.#isStuck ? 'frozen' : 'running';
    if (this.#state === 'frozen') return;
    const held = [...this.#heldTimers, ...this.#held];
    this.#heldTimers = [];
    this.#held = [];
    for (const callback of held) this.#time.after(0, callback, this);
  }

  kill(): void {
    for (const thread of this.#threads) thread.kill();
    this.#state = 'dead';
    this.#heldTimers = [];
    this.#held = [];
  }

  now(): number {
    return this.#clock.now();
  }

  wallTime(): number {
    return wallTimeAtStart + Math.floor(this.#time.now()) + this.#clock.wall.aheadMs;
  }

  after(delayMs: number, callback: () => void) {
    return this.#time.after(this.#lookedAt(this.#clock.trueDelay(delayMs)), callback, this.#timers);
  }

  /** The delay after which the event loop runs a timer that is due in `inMs`. The timers of one turn run a moment
   * apart, in the order in which they are due. */
  #lookedAt(inMs: number): number {
    if (this.#turnMs === 0 || inMs === 0) return inMs;
    const nowMs = this.#time.now();
    const due = (nowMs + inMs) / this.#turnMs - this.#phase;
    const turns = Math.ceil(due);
    const momentMs = (due - turns + 1) * 1e-3;
    return Math.max(inMs, (turns + this.#phase) * this.#turnMs - nowMs + momentMs);
  }

  defer(callback: () => void): void {
    this.#time.after(0, callback, this);
  }
}
