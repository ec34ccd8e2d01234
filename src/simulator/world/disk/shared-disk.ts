// A simulated disk on shared storage, like a file on an NFS server: it knows neither locks nor epochs. A write that was
// sent arrives, durably, even if its sender has since stalled or lost power. Only stopping an older guest in time keeps
// its writes away from the next one, and this class checks that it did stop.

import type { Epoch, VmId } from '../../../model/ids.ts';
import type { DiskActivity } from '../../../ports/guests.ts';
import type { SeededRandom } from '../random.ts';
import type { Receiver, VirtualTime } from '../time.ts';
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

export class SharedDisk {
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #onStaleWrite: (text: string) => void;
  readonly #content = new Pages();
  /** The newest epoch whose guest has used the disk. */
  #epoch: Epoch | null = null;
  /** The VM that these epochs belong to. */
  #vm: VmId | null = null;

  constructor(time: VirtualTime, random: SeededRandom, onStaleWrite: (text: string) => void) {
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

  /** Opens the disk for the guest of one epoch; replies wait while that guest is paused. */
  open(epoch: Epoch, guest: Receiver): DiskClient & { readonly activity: DiskActivity } {
    const activity = { requests: 0, inFlight: 0 };
    const send = (arrived: () => void) => {
      activity.requests += 1;
      activity.inFlight += 1;
      this.#time.after(this.#way(), arrived);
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
