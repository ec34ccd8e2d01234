// The block copy of a simulated guest. It copies the workload's blocks when the guest is held, so the
// target is incomplete before that.

import { HoldfastError } from '../../../model/errors.ts';
import type { BlockCopy } from '../../../ports/hypervisor/block-copy.ts';
import type { DiskClient } from '../disk/shared-disk.ts';
import type { Process } from '../process.ts';
import { assertRunning, type GuestInside } from './inside.ts';
import { NbdClient } from './nbd-client.ts';
import { numberOf } from './program.ts';

const copyMs = 1000;

interface Job {
  readonly disk: string;
  readonly id: string;
  readonly target: DiskClient;
  readonly isRelay: boolean;
  readonly startedAtMs: number;
  state: 'copying' | 'held' | 'settled';
}

export class VirtualBlockCopy {
  /** The latest limit. It does not slow the copy, whose progress is mostly over empty space. */
  bytesPerSecond: number | null = null;
  readonly #with: GuestInside;
  readonly #onSwitched: (disk: string) => void;
  readonly #isRelayed = new Map<number, boolean>();
  #job: Job | null = null;
  #failHold: (() => void) | null = null;

  constructor(inside: GuestInside, onSwitched: (disk: string) => void) {
    this.#with = inside;
    this.#onSwitched = onSwitched;
  }

  get state(): Job['state'] | null {
    return this.#job?.state ?? null;
  }

  get isActive(): boolean {
    return this.#job !== null && this.#job.state !== 'settled';
  }

  /** Undefined if the disk has not moved. */
  isRelayed(number: number): boolean | undefined {
    return this.#isRelayed.get(number);
  }

  /** The guest has released the disk. */
  forget(number: number): void {
    this.#isRelayed.delete(number);
  }

  /** The guest has exited. */
  end(): void {
    if (this.isActive) this.#job?.target.close();
    this.#failHold?.();
  }

  seenBy(daemon: Process, sizeOf: (disk: string) => number): BlockCopy {
    const { time, streams, process, guest } = this.#with;
    const call = async <Result>(work: () => Result | Promise<Result>): Promise<Result> => {
      if (!daemon.isAlive) return new Promise(() => {});
      assertRunning(guest);
      return work();
    };
    const last = () => this.#job && { ...this.#job, isSettled: !this.isActive };
    return {
      get last() {
        return last();
      },
      sizeOf: (disk) => call(() => sizeOf(disk)),
      limit: (bytesPerSecond) => call(() => void (this.bytesPerSecond = bytesPerSecond)),
      start: (disk, id, to, bytesPerSecond = null) =>
        call(() => {
          this.bytesPerSecond = bytesPerSecond;
          if ('path' in to) guest.paths.add({ name: disk, path: to.path });
          const target =
            'path' in to
              ? this.#with.sharedDisk(to.path).open(guest.epoch, process, guest.paths.client)
              : new NbdClient(time, streams, to.socket, process);
          const isRelay = !('path' in to) && to.name !== disk;
          this.#job = { disk, id, target, isRelay, startedAtMs: time.now(), state: 'copying' };
        }),
      progress: () =>
        call(() => {
          const { disk, startedAtMs } = this.#job as Job;
          const totalBytes = sizeOf(disk);
          const share = Math.min(1, (time.now() - startedAtMs) / copyMs);
          return { copiedBytes: Math.floor(share * totalBytes), totalBytes, isReady: share === 1 };
        }),
      hold: () => call(() => this.#hold(this.#job as Job, daemon)),
      settle: (side) => call(() => this.#settle(side)),
      reconnect: async () => {},
    };
  }

  #hold(job: Job, daemon: Process): Promise<void> {
    return new Promise((resolve, reject) => {
      const tell = (what: () => void) => void this.#with.time.after(0.1, what, daemon);
      const fail = () => tell(() => reject(new HoldfastError('guest-failed', 'the copy failed')));
      this.#failHold = fail;
      this.#with.program.stop(() =>
        this.#with.program.copyDisk(numberOf(job.disk), job.target, (error) => {
          if (error !== 0 || job.state !== 'copying') return fail();
          job.state = 'held';
          tell(resolve);
        }),
      );
    });
  }

  #settle(side: 'source' | 'target'): void {
    const job = this.#job;
    if (job === null || job.state === 'settled') return;
    if (side === 'source') job.target.close();
    else {
      if (job.state !== 'held') throw new HoldfastError('conflict', 'the target is incomplete');
      const former = this.#with.program.clientOf(numberOf(job.disk));
      this.#with.program.useClient(numberOf(job.disk), job.target);
      former?.close();
      this.#isRelayed.set(numberOf(job.disk), job.isRelay);
      this.#onSwitched(job.disk);
    }
    job.state = 'settled';
    this.#with.program.continue();
  }
}
