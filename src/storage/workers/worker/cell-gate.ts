// The lease gate of one disk in a worker. Whether it is open is read from shared memory and the clock, never from a
// message. Messages only wake or drop the requests that it has blocked.

import type { Clock } from '../../../ports/clock.ts';
import type { Gate } from '../../mirror/mirror.ts';
import { LeaseCell } from '../lease-cell.ts';

export class CellGate implements Gate {
  readonly #cell: LeaseCell;
  readonly #clock: Clock;
  #blocked: (() => void)[] = [];

  constructor(memory: ArrayBufferLike, clock: Clock) {
    this.#cell = new LeaseCell(memory);
    this.#clock = clock;
  }

  isOpen(): boolean {
    return this.#cell.isValid(this.#clock);
  }

  pass(proceed: () => void): void {
    // The gate opens before the message that says so arrives. Later requests must not overtake the blocked ones.
    if (this.#blocked.length === 0 && this.isOpen()) proceed();
    else {
      this.#blocked.push(proceed);
      this.resume();
    }
  }

  resume(): void {
    if (this.#blocked.length === 0 || !this.isOpen()) return;
    const requests = this.#blocked;
    this.#blocked = [];
    for (const proceed of requests) this.pass(proceed);
  }

  dropBlocked(): void {
    this.#blocked = [];
  }
}
