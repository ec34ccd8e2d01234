// The order of a start. Guests of the previous daemon wait for their leases and disks, so repair, the history and the API,
// which take much of a start's CPU time, wait for those.

import type { Host } from '../host/create-host.ts';
import { type Clock, pause } from '../ports/clock.ts';
import type { HistoryFiles } from '../ports/history-files.ts';

/** A host that is cut off gets no leases, and needs its API all the more. */
const maxWaitMs = 5000;
const pollMs = 25;

export class StartOrder {
  readonly #guestsServed = Promise.withResolvers<void>();
  /** Resolves when the adopted guests have their leases and disks, or the wait for that has ended. */
  readonly guestsServed = this.#guestsServed.promise;

  /** Call this when the host has started. */
  async follow(host: Pick<Host, 'isAdoptingGuests'>, clock: Clock): Promise<void> {
    const untilMs = clock.now() + maxWaitMs;
    while (host.isAdoptingGuests() && clock.now() < untilMs) await pause(clock, pollMs);
    this.goOn();
  }

  /** Ends the wait for the guests. Also call this before the host stops, which would otherwise wait for its history. */
  goOn(): void {
    this.#guestsServed.resolve();
  }

  /** The same files, whose reading begins only then. */
  later(files: HistoryFiles): HistoryFiles {
    return { ...files, list: () => this.guestsServed.then(() => files.list()) };
  }
}
