// Delivers a guest's events in order, and never from within a caller's call. Events are buffered until there is a
// handler.

import type { Clock } from '../../ports/clock.ts';
import type { GuestEvent } from '../../ports/guests.ts';

export class GuestEventQueue {
  readonly #clock: Clock;
  readonly #queue: GuestEvent[] = [];
  #handler: ((event: GuestEvent) => void) | null = null;
  #isScheduled = false;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get hasHandler(): boolean {
    return this.#handler !== null;
  }

  setHandler(handler: (event: GuestEvent) => void): void {
    this.#handler = handler;
    this.#schedule();
  }

  emit(event: GuestEvent): void {
    if (this.#isClosed) return;
    this.#queue.push(event);
    this.#schedule();
  }

  /** Drops all undelivered and future events. */
  close(): void {
    this.#isClosed = true;
    this.#queue.length = 0;
  }

  #schedule(): void {
    if (this.#handler === null || this.#isScheduled || this.#queue.length === 0) return;
    this.#isScheduled = true;
    this.#clock.defer(() => {
      this.#isScheduled = false;
      for (const event of this.#queue.splice(0)) {
        if (!this.#isClosed) this.#handler?.(event);
      }
    });
  }
}
