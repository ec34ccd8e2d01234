// A simulated disk on shared storage, which knows no epochs. A write arrives durably whenever its host's kernel sends it,
// and this class checks that no newer guest has used the disk by then. The path tells the kind of storage: under `/nfs4/`
// the server refuses a writer that has lost the file's lock, under `/nfs3/` a lock lasts until its host is back, and
// anything else is a LUN, on which no host sees another's lock.

import type { Epoch, VmId } from '../../../model/ids.ts';
import type { DiskActivity, PathLock } from '../../../ports/guests.ts';
import type { SeededRandom } from '../random.ts';
import type { Receiver, VirtualTime } from '../time.ts';
import type { FileClient } from './file-client.ts';
import { Pages } from './pages.ts';

/** What a guest does with a disk, whatever it is stored on. */
export interface DiskClient {
  read(offset: number, length: number, done: (data: Uint8Array, error: number) => void): void;
  write(offset: number, data: Uint8Array, fua: boolean, done: (error: number) => void): void;
  flush(done: (error: number) => void): void;
  /** Whether the disk is waited for, and nobody has served it for `forMs`. */
  isMissed(forMs: number): boolean;
  close(): void;
}

/** Time of a request to the server and into its persistent memory, or of an answer back. */
const wayMs = { least: 0.1, most: 2 };

/** Linux's default. */
export const nfsLeaseMs = 90_000;
const renewalMs = 1000;
const ioError = 5;

export class SharedDisk {
  readonly #path: string;
  #lock: { readonly client: FileClient; heardAtMs: number } | null = null;
  /** The clients that have lost their NFS 4 lock to another. */
  readonly #revoked = new WeakSet<FileClient>();
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #onStaleWrite: (text: string) => void;
  readonly #content = new Pages();
  /** The newest epoch whose guest has used the disk. */
  #epoch: Epoch | null = null;
  /** The VM that these epochs belong to. */
  #vm: VmId | null = null;

  constructor(
    time: VirtualTime,
    random: SeededRandom,
    onStaleWrite: (text: string) => void,
    path = '',
  ) {
    this.#path = path;
    this.#time = time;
    this.#random = random;
    this.#onStaleWrite = onStaleWrite;
  }

  /** Gives the disk to a VM. A VM that replaces another finds what that one wrote, and counts its epochs from the
   * beginning. */
  passTo(vm: VmId): void {
    if (vm !== this.#vm) this.#epoch = null;
    this.#vm = vm;
  }

  get lockState(): PathLock {
    const fences = this.#path.startsWith('/nfs4/');
    const lock = this.#lock;
    const isExpired = fences && this.#time.now() - (lock?.heardAtMs ?? 0) > nfsLeaseMs;
    return { fences, isHeld: lock !== null && !isExpired && !isGivenUp(lock.client) };
  }

  /** The lock must not be held, except by the source of a migration. */
  lock(client: FileClient): void {
    if (!this.#path.startsWith('/nfs')) return;
    if (this.#lock !== null && this.lockState.fences) this.#revoked.add(this.#lock.client);
    const lock = { client, heardAtMs: this.#time.now() };
    this.#lock = lock;
    const renew = (): void => {
      if (this.#lock !== lock) return;
      const { kernel } = client;
      if (kernel.reachesStorage() && !kernel.hasEnded()) lock.heardAtMs = this.#time.now();
      if (client.hasExited() && isGivenUp(client)) this.#lock = null;
      else this.#time.after(renewalMs, renew);
    };
    renew();
  }

  /** Opens the disk for the guest of one epoch; replies wait while that guest is paused. */
  open(
    epoch: Epoch,
    guest: Receiver,
    client?: FileClient,
  ): DiskClient & { readonly activity: DiskActivity } {
    const activity = { requests: 0, inFlight: 0 };
    const send = (arrived: () => void) => {
      activity.requests += 1;
      activity.inFlight += 1;
      const leave = () => this.#time.after(this.#way(), arrived);
      if (client === undefined) leave();
      else client.send(this.lockState.fences ? 'asynchronous' : 'synchronous', leave);
    };
    const answer = (answered: () => void) => {
      const arrived = () => {
        activity.inFlight -= 1;
        answered();
      };
      this.#time.after(this.#way(), arrived, guest);
    };
    return {
      activity,
      read: (offset, length, done) =>
        send(() => {
          this.#heard(epoch);
          const data = this.#content.bytesAt(offset, length);
          answer(() => done(data, 0));
        }),
      write: (offset, data, _fua, done) => {
        const sent = data.slice(); // the sender may use its memory again
        send(() => {
          if (client !== undefined && this.#revoked.has(client)) {
            client.onRefused(this.#path);
            return answer(() => done(ioError));
          }
          if (this.#epoch !== null && epoch < this.#epoch) {
            this.#onStaleWrite(
              `a write of epoch ${epoch} came after the guest of epoch ${this.#epoch}`,
            );
          }
          this.#heard(epoch);
          this.#content.write(offset, sent);
          answer(() => done(0));
        });
      },
      flush: (done) => send(() => answer(() => done(0))),
      isMissed: () => false,
      close: () => {},
    };
  }

  #heard(epoch: Epoch): void {
    if (this.#epoch === null || epoch > this.#epoch) this.#epoch = epoch;
  }

  #way(): number {
    return wayMs.least + this.#random.next() * (wayMs.most - wayMs.least);
  }
}

/** A guest that is paused or gone releases its lock, once its host has delivered its requests. So does a new boot. */
function isGivenUp(client: FileClient): boolean {
  const { kernel } = client;
  return kernel.reachesStorage() && client.isStopped() && !client.hasKeptRequests;
}
