// A guest whose write has found its storage full. QEMU keeps the request and repeats it when the guest is continued, so nothing
// is lost by waiting, while a restart would lose the guest's cache and find the storage just as full.

import type { Clock, Timer } from '../../ports/clock.ts';
import type { QmpClient, QmpObject } from './qmp.ts';

const retryMs = 2000;
/** A repeated write that has not failed by then has succeeded. */
const settleMs = 3000;

/** For a guest that has stopped after an error: whether a lack of space is the only one. */
export async function lacksOnlySpace(client: QmpClient): Promise<boolean> {
  const devices = (await client.execute('query-block')) as readonly QmpObject[];
  const states = devices.map((device) => device['io-status']);
  return states.includes('nospace') && !states.includes('failed');
}

export class SpaceWait {
  readonly #clock: Clock;
  readonly #changed: () => void;
  #timer: Timer | null = null;
  #isWaiting = false;

  constructor(clock: Clock, changed: () => void) {
    this.#clock = clock;
    this.#changed = changed;
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  stopped(retry: () => void): void {
    this.#after(retryMs, retry);
    this.#set(true);
  }

  resumed(): void {
    if (this.#isWaiting) this.#after(settleMs, () => this.#set(false));
  }

  close(): void {
    this.#timer?.cancel();
  }

  #after(ms: number, then: () => void): void {
    this.close();
    this.#timer = this.#clock.after(ms, then);
  }

  #set(isWaiting: boolean): void {
    if (isWaiting === this.#isWaiting) return;
    this.#isWaiting = isWaiting;
    this.#changed();
  }
}
