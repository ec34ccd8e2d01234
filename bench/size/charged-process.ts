// A simulated daemon in which computing takes time. A turn is one callback with the promises that it settles. The daemon's
// clock advances by the CPU time of the turn while that runs, and whatever reaches the daemon meanwhile waits in a queue.

import type { HostId } from '../../src/model/ids.ts';
import type { Timer } from '../../src/ports/clock.ts';
import { PassBudget } from '../../src/ports/pass-budget.ts';
import { type MachineClock, Process } from '../../src/simulator/world/process.ts';
import type { VirtualTime } from '../../src/simulator/world/time.ts';
import { CpuClock } from './cpu-clock.ts';

export interface Charges {
  /** Of all daemons together. */
  cpuMs: number;
  /** `endUs` is on the clock of CPU profiles. */
  longestTurn: { readonly host: HostId | null; readonly ms: number; readonly endUs: number };
  /** The longest time for which a message or a timer has waited for earlier turns. */
  longestWaitMs: number;
}

const noCharges = (): Charges => ({
  cpuMs: 0,
  longestTurn: { host: null, ms: 0, endUs: 0 },
  longestWaitMs: 0,
});

/** Shared by the daemons of one cluster. */
export class Meter {
  readonly cpu = new CpuClock();
  /** While this is false, computing takes no time. */
  isOn = false;
  isInTurn = false;
  charges = noCharges();

  /** Returns the charges since the last call. */
  take(): Charges {
    const { charges } = this;
    this.charges = noCharges();
    return charges;
  }
}

interface Surroundings {
  readonly host: HostId;
  readonly time: VirtualTime;
  readonly meter: Meter;
  readonly settle: () => void;
}

export class ChargedProcess extends Process {
  readonly budget = new PassBudget(this);
  readonly #around: Surroundings;
  /** In true time. */
  #busyUntilMs = 0;
  /** On the CPU clock; null between turns. */
  #turnBeganMs: number | null = null;
  #queue: { readonly callback: () => void; readonly sinceMs: number }[] = [];
  #served = 0;

  constructor(around: Surroundings, clock: MachineClock) {
    super(around.time, clock);
    this.#around = around;
  }

  override now(): number {
    return super.now() + this.#aheadMs();
  }

  /** A timer may be cancelled while it waits in the queue. */
  override after(delayMs: number, callback: () => void): Timer {
    let isCancelled = false;
    const timer = super.after(Math.max(0, delayMs) + this.#aheadMs(), () => {
      if (!isCancelled) callback();
    });
    return {
      cancel() {
        isCancelled = true;
        timer.cancel();
      },
    };
  }

  override receive(callback: () => void): void {
    const { time, meter } = this.#around;
    // The world also passes through here what the daemon does in a turn, such as sending.
    if (!meter.isOn || meter.isInTurn || !this.isAlive) return super.receive(callback);
    if (this.#queue.length === 0 && time.now() >= this.#busyUntilMs) return this.#turn(callback);
    if (this.#queue.push({ callback, sinceMs: time.now() }) === 1) this.#serveLater();
  }

  #aheadMs(): number {
    const { time, meter } = this.#around;
    if (this.#turnBeganMs !== null) return meter.cpu.now() - this.#turnBeganMs;
    return Math.max(0, this.#busyUntilMs - time.now());
  }

  #serveLater(): void {
    const { time, meter } = this.#around;
    time.at(this.#busyUntilMs, () => {
      const next = this.#queue[this.#served++];
      if (next === undefined || !this.isAlive) return;
      const waitMs = time.now() - next.sinceMs;
      meter.charges.longestWaitMs = Math.max(meter.charges.longestWaitMs, waitMs);
      this.#turn(next.callback);
      if (this.#served < this.#queue.length) this.#serveLater();
      else [this.#queue, this.#served] = [[], 0];
    });
  }

  #turn(callback: () => void): void {
    const { host, time, meter, settle } = this.#around;
    meter.isInTurn = true;
    this.#turnBeganMs = meter.cpu.now();
    super.receive(callback);
    settle();
    const ms = this.#aheadMs();
    this.#turnBeganMs = null;
    meter.isInTurn = false;
    this.#busyUntilMs = time.now() + ms;
    meter.charges.cpuMs += ms;
    if (ms > meter.charges.longestTurn.ms)
      meter.charges.longestTurn = { host, ms, endUs: Number(process.hrtime.bigint() / 1000n) };
  }
}
