// One guest's use of its host's NFS client or iSCSI initiator. Like a hard mount, the kernel keeps a request while the
// host is cut off, and sends it when the cable is back. Only a loss of power discards it.

import type { VirtualTime } from '../time.ts';

/** A machine during one boot. */
export interface Kernel {
  /** It has lost its power since. */
  hasEnded(): boolean;
  /** Its machine, in this boot or a later one, reaches the storage now. */
  reachesStorage(): boolean;
}

const resendMs = 1000;

export class FileClient {
  readonly kernel: Kernel;
  /** Its guest has exited, or is paused. */
  isStopped: () => boolean = () => false;
  hasExited: () => boolean = () => false;
  /** Called when the server refuses a write. */
  onRefused: (path: string) => void = () => {};
  /** Its guest was killed together with its holder, so its synchronous requests outlive its process. */
  isOrphaned = false;
  readonly #time: VirtualTime;
  readonly #kept = { synchronous: 0, asynchronous: 0 };

  constructor(time: VirtualTime, kernel: Kernel) {
    this.#time = time;
    this.kernel = kernel;
  }

  /** Then its process cannot end. */
  get hasKeptRequests(): boolean {
    return this.hasRequests && (!this.isOrphaned || this.#kept.asynchronous > 0);
  }

  get hasRequests(): boolean {
    return this.#kept.synchronous + this.#kept.asynchronous > 0 && !this.kernel.hasEnded();
  }

  send(kind: 'synchronous' | 'asynchronous', leave: () => void): void {
    if (this.kernel.hasEnded()) return;
    if (this.kernel.reachesStorage()) return leave();
    this.#kept[kind] += 1;
    this.#time.after(resendMs, () => {
      this.#kept[kind] -= 1;
      this.send(kind, leave);
    });
  }

  /** Calls back at once unless the kernel keeps a request. */
  afterRequests(then: () => void): void {
    if (!this.hasKeptRequests) return then();
    this.#time.after(resendMs / 10, () => this.afterRequests(() => this.#time.after(5, then)));
  }
}
