// A disk that a restore or an import fills. A write waits until the host has granted the space for it, so that the copy
// cannot outrun the reports of the devices. See docs/internals/protocols/space.md.

import type { ObjectId } from '../../model/ids.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { GrantRequest } from '../api/space.ts';
import type { BlockDevice, Done } from '../block/block-device.ts';

const retryMs = 50;
/** An export without writes returns its grant after this time. */
const idleMs = 100;

export type GrantSpace = (request: GrantRequest) => Promise<number>;

type Disk = BlockDevice & { readonly object: ObjectId };

export class MeteredDevice implements BlockDevice {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #grant: GrantSpace;
  /** Changes begin in their order of arrival, also those that take no space. */
  readonly #waiting: { readonly bytes: number; readonly begin: () => void }[] = [];
  #grantedBytes = 0;
  #writtenBytes = 0;
  #inFlightBytes = 0;
  #isAsking = false;
  #hasIdleTimer = false;

  constructor(disk: Disk, clock: Clock, grant: GrantSpace) {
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

  read(...request: Parameters<BlockDevice['read']>): void {
    this.#disk.read(...request);
  }

  emptyBytes(...request: Parameters<BlockDevice['emptyBytes']>): void {
    this.#disk.emptyBytes(...request);
  }

  write(...[offset, bytes, fua, done]: Parameters<BlockDevice['write']>): void {
    const { length } = bytes;
    this.#enqueue(length, () => this.#disk.write(offset, bytes, fua, this.#counting(length, done)));
  }

  zero(...[offset, length, options, done]: Parameters<BlockDevice['zero']>): void {
    const bytes = options.unmap ? 0 : length;
    this.#enqueue(bytes, () =>
      this.#disk.zero(offset, length, options, this.#counting(bytes, done)),
    );
  }

  settled(then: () => void): void {
    this.#enqueue(0, () => this.#disk.settled(then));
  }

  flush(done: Done): void {
    this.#disk.flush(done);
  }

  #enqueue(bytes: number, begin: () => void): void {
    this.#waiting.push({ bytes, begin });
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
