// A simulated guest's disk on Ceph. Its I/O bypasses the daemon, and waits for as long as Ceph does not answer.

import type { IoCounters } from '../../../model/monitoring/disk-io.ts';
import type { DiskActivity, RbdGuestDisk } from '../../../ports/guests.ts';
import type { DiskClient } from '../disk/shared-disk.ts';
import type { VirtualCeph } from './ceph.ts';
import type { CephClient } from './image.ts';
import { ImageSession } from './session.ts';

/** ESHUTDOWN, which a blocklisted client gets. */
const fencedError = 108;
const openTimeoutMs = 10_000;

export class GuestImage implements DiskClient {
  /** Like QEMU, it counts a request only on completion. */
  readonly activity = { requests: 0, inFlight: 0 } satisfies DiskActivity;
  readonly io: IoCounters = { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 };
  readonly session: ImageSession;
  readonly #ceph: VirtualCeph;
  readonly #disk: RbdGuestDisk;
  readonly #onError: () => void;

  constructor(ceph: VirtualCeph, client: CephClient, disk: RbdGuestDisk, onError: () => void) {
    this.#ceph = ceph;
    this.#disk = disk;
    this.#onError = onError;
    this.session = new ImageSession(ceph, client, disk.image);
  }

  /** Calls back once, with why the image cannot be opened, or with null. */
  open(done: (problem: string | null) => void): void {
    const { time } = this.#ceph;
    let isDone = false;
    const finish = (problem: string | null) => {
      if (!isDone) done(problem);
      isDone = true;
    };
    const refusal = this.#ceph.connectProblem(this.session.client.host, this.#disk.ceph);
    if (refusal !== null) {
      time.after(refusal.kind === 'no-monitors' ? openTimeoutMs : 1, () => finish(refusal.detail));
      return;
    }
    time.after(openTimeoutMs, () => finish('Ceph does not answer'));
    this.session.open(false, (error) => finish(error?.message ?? null));
  }

  read(offset: number, length: number, done: (data: Uint8Array, error: number) => void): void {
    this.io.reads += 1;
    this.io.readBytes += length;
    this.session.read(offset, length, (data) =>
      done(data ?? new Uint8Array(0), this.#ended(data === null)),
    );
  }

  write(offset: number, data: Uint8Array, _fua: boolean, done: (error: number) => void): void {
    this.io.writes += 1;
    this.io.writtenBytes += data.length;
    this.session.write(offset, data.length, data, (isFenced) => done(this.#ended(isFenced)));
  }

  /** A write is durable when it is acknowledged. */
  flush(done: (error: number) => void): void {
    this.#ceph.time.after(0.1, () => done(this.#ended(false)), this.session.client.process);
  }

  isMissed(): boolean {
    return false;
  }

  /** The end of the process tells Ceph nothing. */
  close(): void {}

  #ended(isFenced: boolean): number {
    this.activity.requests += 1;
    if (isFenced) this.#onError();
    return isFenced ? fencedError : 0;
  }
}
