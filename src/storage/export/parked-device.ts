// Stands in for a disk that cannot be opened yet, because another host still holds its VM's lock. A guest that migrates
// here needs the export and its size from the start. Its requests wait, in their order, until the disk is attached.

import type { BlockDevice } from '../block/block-device.ts';

export class ParkedDevice implements BlockDevice {
  private readonly parkedBytes: number;
  private readonly couldUnmap: boolean;
  private readonly readsZeros: boolean;
  private disk: BlockDevice | null = null;
  private held: ((disk: BlockDevice) => void)[] = [];

  /** `readsZeros`: until then, reads are answered with zeros. QEMU does not start before it has read a flash device,
   * and the migration replaces what it has read. */
  constructor(sizeBytes: number, canUnmap: boolean, readsZeros = false) {
    this.readsZeros = readsZeros;
    this.parkedBytes = sizeBytes;
    this.couldUnmap = canUnmap;
  }

  get sizeBytes(): number {
    return this.disk?.sizeBytes ?? this.parkedBytes;
  }

  get canUnmap(): boolean {
    return this.disk?.canUnmap ?? this.couldUnmap;
  }

  attach(disk: BlockDevice): void {
    // Requests that arrive while the held ones are passed on queue behind them.
    for (const request of this.held) request(disk);
    this.held = [];
    this.disk = disk;
  }

  read(...request: Parameters<BlockDevice['read']>): void {
    const [, length, done] = request;
    if (this.isBlank()) done(null, new Uint8Array(length));
    else this.pass((disk) => disk.read(...request));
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
    return this.readsZeros && this.disk === null && this.held.length === 0;
  }

  private pass(request: (disk: BlockDevice) => void): void {
    if (this.disk === null) this.held.push(request);
    else request(this.disk);
  }
}
