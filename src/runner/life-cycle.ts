// The state machine of a guest on one host. A VM that has none of these states is off on this host; it may be running
// on another.

import type { GuestState } from '../model/vm/vm.ts';
import type { Log } from '../ports/log.ts';

export const guestStates: Readonly<
  Record<GuestState, { readonly means: string; readonly next: readonly GuestState[] }>
> = {
  starting: {
    means: 'the lock is being taken, the disks opened or the process launched',
    next: ['running', 'stopping'],
  },
  running: {
    means: 'its process runs, under a valid lease as far as this host knows',
    next: ['paused', 'stopping'],
  },
  paused: {
    means: 'its process is stopped and does no I/O; it resumes when its lease is valid again',
    next: ['running', 'stopping'],
  },
  stopping: {
    means: 'it is shutting down or being killed; it never runs again under this epoch',
    next: [],
  },
};

/** The state of one guest, and the only way to change it. */
export class LifeCycle {
  readonly #name: string;
  readonly #log: Log;
  readonly #onChange: () => void;
  #state: GuestState;

  constructor(name: string, state: GuestState, log: Log, onChange: () => void) {
    this.#name = name;
    this.#state = state;
    this.#log = log;
    this.#onChange = onChange;
  }

  get state(): GuestState {
    return this.#state;
  }

  is(...states: readonly GuestState[]): boolean {
    return states.includes(this.#state);
  }

  /** Changes the state. If the table has no such transition, it does nothing and returns false: a change that comes too
   * late is no error. */
  become(next: GuestState, reason: string): boolean {
    if (next === this.#state) return true;
    if (!guestStates[this.#state].next.includes(next)) {
      this.#log.debug(`${this.#name}: ${this.#state} stays, not ${next} (${reason})`);
      return false;
    }
    this.#log.info(`${this.#name}: ${this.#state} -> ${next} (${reason})`);
    this.#state = next;
    this.#onChange();
    return true;
  }
}
