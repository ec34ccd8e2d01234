// A disk for a writer that never flushes, such as the UEFI firmware: a flush follows shortly after each write. A flush
// for each write would be too slow, because the firmware writes its variables byte by byte.

import type { Clock } from '../../ports/clock.ts';
import type { BlockDevice } from '../block/block-device.ts';

const flushDelayMs = 50;

export class SelfFlushingDevice implements BlockDevice {
  private readonly disk: BlockDevice;
  private readonly clock: Clock;
  private isDirty = false;
  /** A flush is scheduled or in flight. */
  private isFlushing = false;

  constructor(disk: BlockDevice, clock: Clock) {
    this.disk = disk;
    this.clock = clock;
  }

  get sizeBytes(): number {
    return this.disk.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.disk.canUnmap;
  }

  read(...request: Parameters<BlockDevice['read']>): void {
    this.disk.read(...request);
  }

  emptyBytes(...request: Parameters<BlockDevice['emptyBytes']>): void {
    this.disk.emptyBytes(...request);
  }

  write(...[offset, bytes, fua, done]: Parameters<BlockDevice['write']>): void {
    this.disk.write(offset, bytes, fua, (error) => {
      if (!fua) this.flushSoon();
      done(error);
    });
  }

  zero(...[offset, length, options, done]: Parameters<BlockDevice['zero']>): void {
    this.disk.zero(offset, length, options, (error) => {
      if (!options.fua) this.flushSoon();
      done(error);
    });
  }

  settled(then: () => void): void {
    this.disk.settled(then);
  }

  flush(...request: Parameters<BlockDevice['flush']>): void {
    this.disk.flush(...request);
  }

  private flushSoon(): void {
    this.isDirty = true;
    if (this.isFlushing) return;
    this.isFlushing = true;
    this.clock.after(flushDelayMs, () => {
      this.isDirty = false;
      this.disk.flush(() => {
        this.isFlushing = false;
        if (this.isDirty) this.flushSoon();
      });
    });
  }
}
