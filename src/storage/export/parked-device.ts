// Stands in for a disk that cannot be opened yet, because another host still holds its VM's lock. A guest that migrates
// here needs the export and its size from the start. Its requests wait, in their order, until the disk is attached.

import type { BlockDevice } from '../block/block-device.ts';

export class ParkedDevice implements BlockDevice {
  private readonly parkedBytes: number;
  private readonly couldUnmap: boolean;
  private preview: Uint8Array | null;
  private disk: BlockDevice | null = null;
  private held: ((disk: BlockDevice) => void)[] = [];

  /** With `preview`, reads are answered at once, as if the disk had these bytes and then zeros. QEMU does not start
   * before it has read a flash device, which the migration replaces, and the headers of layers, which it reads again
   * before it runs the guest. */
  constructor(sizeBytes: number, canUnmap: boolean, preview: Uint8Array | null = null) {
    this.preview = preview;
    this.parkedBytes = sizeBytes;
    this.couldUnmap = canUnmap;
  }

  get sizeBytes(): number {
    return this.disk?.sizeBytes ?? this.parkedBytes;
  }

  get canUnmap(): boolean {
    return this.disk?.canUnmap ?? this.couldUnmap;
  }

  /** From now on reads wait too. */
  endPreview(): void {
    this.preview = null;
  }

  attach(disk: BlockDevice): void {
    // Requests that arrive while the held ones are passed on queue behind them.
    for (const request of this.held) request(disk);
    this.held = [];
    this.disk = disk;
  }

  read(...request: Parameters<BlockDevice['read']>): void {
    const [offset, length, done] = request;
    if (!this.isBlank()) return this.pass((disk) => disk.read(...request));
    const bytes = new Uint8Array(length);
    bytes.set(this.preview?.subarray(offset, offset + length) ?? []);
    done(null, bytes);
  }

  emptyBytes(...request: Parameters<BlockDevice['emptyBytes']>): void {
    if (this.isBlank()) request[2](0);
    else this.pass((disk) => disk.emptyBytes(...request));
  }

  write(...request: Parameters<BlockDevice['write']>): void {
    this.pass((disk) => disk.write(...request));
  }

  zero(...request: Parameters<BlockDevice['zero']>): void {
    this.pass((disk) => disk.zero(...request));
  }

  settled(then: () => void): void {
    if (this.disk === null && this.held.length === 0) then();
    else this.pass((disk) => disk.settled(then));
  }

  flush(...request: Parameters<BlockDevice['flush']>): void {
    // The guest has written nothing here yet. QEMU flushes when it exits, which must not wait for the lock.
    if (this.disk === null && this.held.length === 0) request[0](null);
    else this.pass((disk) => disk.flush(...request));
  }

  private isBlank(): boolean {
    return this.preview !== null && this.disk === null && this.held.length === 0;
  }

  private pass(request: (disk: BlockDevice) => void): void {
    if (this.disk === null) this.held.push(request);
    else request(this.disk);
  }
}
