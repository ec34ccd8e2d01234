// A disk that an operation may fill. While it is metered, a write waits until the host has granted the space for it, so that the
// copy cannot outrun the reports of the devices. See docs/internals/protocols/space.md.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { GrantRequest } from '../api/space.ts';
import type { BlockDevice, Done, ReadDone, ZeroOptions } from '../block/block-device.ts';

const retryMs = 50;
/** An export without writes returns its grant after this time. */
const idleMs = 100;

export type GrantSpace = (request: GrantRequest) => Promise<number>;

type Disk = BlockDevice & { readonly object: ObjectId };

interface Change {
  readonly bytes: number;
  readonly begin: () => void;
  /** Takes the place of `begin` if the operation ends first. */
  readonly drop: Done;
}

export class MeteredDevice implements BlockDevice {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #grant: GrantSpace;
  /** Changes begin in their order of arrival, also those that take no space. */
  readonly #waiting: Change[] = [];
  #isMetered: boolean;
  #grantedBytes = 0;
  #writtenBytes = 0;
  #inFlightBytes = 0;
  #isAsking = false;
  #hasIdleTimer = false;

  constructor(disk: Disk, clock: Clock, grant: GrantSpace, isMetered: boolean) {
    this.#isMetered = isMetered;
    this.#disk = disk;
    this.#clock = clock;
    this.#grant = grant;
  }

  get sizeBytes(): number {
    return this.#disk.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.#disk.canUnmap;
  }

  /** The writes that still wait are those of an operation that has ended, and fail. */
  setMetered(isMetered: boolean): void {
    this.#isMetered = isMetered;
    this.#grantedBytes = 0;
    if (isMetered) return;
    for (const { drop } of this.#waiting.splice(0))
      drop(new HoldfastError('disk-full', 'The write was granted no space'));
  }

  read(offset: number, length: number, done: ReadDone): void {
    this.#disk.read(offset, length, done);
  }

  emptyBytes(...request: Parameters<BlockDevice['emptyBytes']>): void {
    this.#disk.emptyBytes(...request);
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    if (!this.#isMetered) return this.#disk.write(offset, bytes, fua, done);
    const { length } = bytes;
    const begin = () => this.#disk.write(offset, bytes, fua, this.#counting(length, done));
    this.#enqueue({ bytes: length, begin, drop: done });
  }

  zero(offset: number, length: number, options: ZeroOptions, done: Done): void {
    if (!this.#isMetered) return this.#disk.zero(offset, length, options, done);
    const bytes = options.unmap ? 0 : length;
    const begin = () => this.#disk.zero(offset, length, options, this.#counting(bytes, done));
    this.#enqueue({ bytes, begin, drop: done });
  }

  settled(then: () => void): void {
    const begin = () => this.#disk.settled(then);
    this.#enqueue({ bytes: 0, begin, drop: begin });
  }

  flush(done: Done): void {
    this.#disk.flush(done);
  }

  #enqueue(change: Change): void {
    if (!this.#isMetered) return change.begin();
    this.#waiting.push(change);
    this.#proceed();
  }

  #proceed(): void {
    for (let next = this.#waiting[0]; next && !this.#isAsking; next = this.#waiting[0]) {
      if (next.bytes > this.#grantedBytes) return void this.#ask(next.bytes);
      this.#waiting.shift();
      this.#grantedBytes -= next.bytes;
      this.#inFlightBytes += next.bytes;
      next.begin();
    }
  }

  async #ask(neededBytes: number): Promise<void> {
    const request = {
      object: this.#disk.object,
      neededBytes,
      writtenBytes: this.#writtenBytes,
      inFlightBytes: this.#inFlightBytes,
    };
    this.#isAsking = true;
    this.#writtenBytes = 0;
    this.#grantedBytes = await this.#grant(request).catch(() => 0);
    if (this.#grantedBytes < neededBytes) await pause(this.#clock, retryMs);
    this.#isAsking = false;
    this.#proceed();
    this.#returnGrantSoon();
  }

  #counting(bytes: number, done: Done): Done {
    return (error) => {
      this.#inFlightBytes -= bytes;
      this.#writtenBytes += bytes;
      this.#returnGrantSoon();
      done(error);
    };
  }

  #returnGrantSoon(): void {
    if (this.#hasIdleTimer || this.#writtenBytes === 0) return;
    this.#hasIdleTimer = true;
    this.#clock.after(idleMs, () => {
      this.#hasIdleTimer = false;
      if (!this.#isAsking && this.#inFlightBytes === 0) void this.#ask(0);
    });
  }
}
