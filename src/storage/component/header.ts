// The header of an open component. Changes are written one at a time, each into the slot of the older state. After a
// failed write the same slot is used again.

import { Mutex } from '../../model/primitives/mutex.ts';
import type { DiskFile, LocalDisk } from '../../ports/disk.ts';
import { syncFile, writeTo } from '../../ports/disk-calls.ts';
import { extendHead } from './head-file.ts';
import { headerPath } from './layout.ts';
import { type ComponentMeta, nextSlot } from './meta.ts';

export class ComponentHeader {
  /** What the last successful change made durable, except for a loss that is only noted in memory (`noteLoss`). */
  meta: ComponentMeta;
  readonly changes = new Mutex();
  private readonly disk: LocalDisk;
  readonly file: DiskFile;
  /** Of the newest slot that is durable. */
  sequence: number;

  constructor(disk: LocalDisk, file: DiskFile, meta: ComponentMeta, sequence: number) {
    this.disk = disk;
    this.file = file;
    this.meta = meta;
    this.sequence = sequence;
  }

  /** Whether acknowledged writes that were not flushed may be lost. */
  get mayHaveLost(): boolean {
    return this.meta.incarnation !== this.disk.incarnation;
  }

  get isSpent(): boolean {
    return this.file.hasSyncFailed;
  }

  change(change: Partial<ComponentMeta>): Promise<void> {
    return this.changes.run(async () => {
      const next = { ...this.meta, ...change };
      // After a failed sync the open file accepts no more writes. The failure must still be recorded in it, because the
      // daemon may exit, so the file is opened again.
      const file = this.file.hasSyncFailed
        ? await this.disk.open(headerPath(next.component), { create: false })
        : this.file;
      try {
        const { offset, bytes } = nextSlot(next, this.sequence);
        await writeTo(file, offset, bytes);
        await syncFile(file);
      } finally {
        if (file !== this.file) await file.close();
      }
      this.sequence += 1;
      this.meta = next;
    });
  }

  /** Durably makes the bitmap and the summary as long as this size needs. */
  extend(sizeBytes: number): Promise<void> {
    return extendHead(this.file, this.meta, sizeBytes);
  }

  /** Notes in memory alone that writes may be lost. */
  noteLoss(): void {
    this.meta = { ...this.meta, incarnation: '' };
  }

  close(): Promise<void> {
    return this.file.close();
  }
}
