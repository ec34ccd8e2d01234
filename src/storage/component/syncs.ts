// Makes the writes of an open component durable. After a failed fsync the kernel may have dropped the dirty pages:
// earlier acknowledged writes are in doubt, and the next fsync would succeed without them. So the loss is recorded in
// the component's header. Until that succeeds it is also kept outside the file system (`LocalDisk.suspects`), because a
// failing file system may neither store the header nor let this daemon continue.

import type { InFlight } from '../../model/primitives/in-flight.ts';
import { DiskError, type DiskFile, type Done, type LocalDisk } from '../../ports/disk.ts';
import { beforeBatch } from '../../ports/disk-calls.ts';
import type { BlockChecksums } from './block-checksums.ts';
import type { ReadTimeout } from './block-reads.ts';
import type { ComponentHeader } from './header.ts';
import type { WriteIntent } from './intent/write-intent.ts';
import { WriteBack } from './write-back.ts';

interface Parts {
  readonly disk: LocalDisk;
  readonly header: ComponentHeader;
  readonly data: DiskFile;
  readonly intent: WriteIntent;
  readonly sums: BlockChecksums;
  /** Changes of the component, and syncs that nobody waits for. */
  readonly inFlight: InFlight;
  readonly timeout: ReadTimeout | null;
  /** A sync has failed. */
  readonly failed: () => void;
}

interface FileWrites {
  count: number;
  synced: number;
  isInDoubt: boolean;
}

export class ComponentSyncs {
  /** A sync has failed, and the header does not say so yet. */
  isLossUnrecorded = false;
  readonly writeBack: WriteBack;
  private readonly parts: Parts;
  private failedSyncs = 0;
  /** For the data file and the ring. Whatever an earlier run may have left unsynced counts as one write. */
  private readonly ofData: FileWrites;
  private readonly ofRing: FileWrites = { count: 0, synced: 0, isInDoubt: false };
  /** Checksums are being written out to make room in their cache. */
  private isWritingOut = false;
  /** The FUA writes that share the next record of the log. */
  private sharing: (() => void)[] = [];

  constructor(parts: Parts) {
    this.parts = parts;
    this.ofData = { count: parts.intent.unsynced().size > 0 ? 1 : 0, synced: 0, isInDoubt: false };
    this.writeBack = new WriteBack(parts.timeout, {
      sync: (ended) => this.syncInBackground(ended),
      writeBack: (ended) => this.writeBackData(ended),
    });
  }

  /** Call this for each write that has landed. */
  wrote(offset: number, bytes: number): void {
    this.ofData.count += 1;
    this.writeBack.wrote(offset, bytes);
    if (this.isWritingOut || !this.parts.sums.isCrowding) return;
    this.isWritingOut = true;
    this.syncInBackground(() => {
      this.isWritingOut = false;
    });
  }

  wroteToRing(): void {
    this.ofRing.count += 1;
  }

  /** All its blocks are durable at home, even if it could not be synced. */
  retiredRing(): void {
    this.ofRing.synced = this.ofRing.count;
    if (!this.isLossUnrecorded) this.trust([this.ofRing]);
  }

  syncRing(file: DiskFile, done: Done): void {
    file.sync(this.watching(this.ofRing, () => {}, done));
  }

  /** If this sync fails, the next request gets the error. */
  private syncInBackground(done: () => void): void {
    const { inFlight } = this.parts;
    const ended = (): void => {
      inFlight.ended();
      done();
    };
    inFlight.began();
    this.syncAll(() => this.syncData(ended), ended);
  }

  /** A write-back that fails has lost writes, as a failed sync has. The next request gets the error. */
  private writeBackData(done: () => void): void {
    const { data, inFlight } = this.parts;
    const ended = (): void => {
      inFlight.ended();
      done();
    };
    inFlight.began();
    data.writeBack((error) => (error === null ? ended() : this.syncing(ended)(error)));
  }

  /** Stores which pieces were written, so that a resync or reconciliation after a restart costs no more than before. */
  async saveIntent(): Promise<void> {
    const { intent, sums } = this.parts;
    const flushed = sums.flushing();
    if (intent.unsynced().size > 0) {
      const error = await new Promise<DiskError | null>((resolve) =>
        this.syncAll(resolve, resolve),
      );
      if (error !== null) return;
    }
    flushed();
    try {
      await intent.vouch?.();
    } catch {
      return;
    }
    await intent.save(sums.settledOf(intent.unsynced()));
  }

  /** Syncs the data, and those checksums that are written out. */
  syncData(done: Done): void {
    this.parts.data.sync(this.syncing(done));
  }

  /** Call this when a sync of the data begins; the returned function with its result. */
  private syncing(done: Done): Done {
    const writtenBack = this.writeBack.syncing();
    const synced = this.watching(this.ofData, this.parts.sums.syncing(), done);
    return (error) => {
      synced(error);
      if (error !== null) this.writeBack.close();
      writtenBack();
    };
  }

  /** Like `syncing`, for what the syncs of both files have in common. */
  private watching(writes: FileWrites, landed: (isDurable: boolean) => void, done: Done): Done {
    const { sums, intent, header, failed } = this.parts;
    const failedBefore = this.failedSyncs;
    const countBefore = writes.count;
    return (error) => {
      const isDurable = error === null && this.failedSyncs === failedBefore;
      if (isDurable) {
        writes.synced = Math.max(writes.synced, countBefore);
        if (!this.isLossUnrecorded) this.trust([writes]);
      }
      landed(isDurable);
      if (isDurable) return done(null);
      sums.unsettle(intent.unsynced());
      if (error !== null) {
        this.failedSyncs += 1;
        failed();
        header.noteLoss();
        this.isLossUnrecorded = true;
        this.doubt();
        void this.recordLoss();
      }
      done(error ?? new DiskError('failed', 'another sync failed at the same time'));
    };
  }

  /** Writes out the checksums, then syncs them and the data. `refused`: the device rejects the checksums, and nothing
   * was synced. */
  syncAll(refused: (error: DiskError) => void, synced: Done): void {
    this.parts.sums.writeOut((error) => {
      if (error === null) return this.syncData(synced);
      if (error.kind === 'failed') this.doubt();
      refused(error);
    });
  }

  /** Writes out the checksums together with the data of the FUA writes that are being submitted. Calls back also if the
   * device rejects them. */
  writeOutWithData(done: () => void): void {
    const { data, sums } = this.parts;
    if (this.sharing.push(done) > 1) return;
    beforeBatch(data, () => {
      const served = this.sharing;
      this.sharing = [];
      sums.writeOut((error) => {
        if (error?.kind === 'failed') this.doubt();
        for (const one of served) one();
      });
    });
  }

  /** After a flush, stops reporting a loss: the writer knows what was lost, and has replaced it or does without it. */
  settleLosses(done: (error: unknown) => void): void {
    const { header, disk } = this.parts;
    if (!header.mayHaveLost) return done(null);
    const failedBefore = this.failedSyncs;
    header.change({ incarnation: disk.incarnation }).then(() => {
      if (this.failedSyncs === failedBefore) return done(null);
      header.noteLoss();
      done(new DiskError('failed', 'a sync failed at the same time'));
    }, done);
  }

  /** The device refuses changes: what is not synced may be lost. */
  doubt(): void {
    const unsynced = [this.ofData, this.ofRing].filter(({ count, synced }) => count > synced);
    for (const writes of unsynced) writes.isInDoubt = true;
    if (unsynced.length > 0) this.parts.disk.suspects.add(this.component);
  }

  private trust(files: readonly FileWrites[]): void {
    const wasInDoubt = this.isInDoubt;
    for (const writes of files) writes.isInDoubt = false;
    if (wasInDoubt && !this.isInDoubt) this.parts.disk.suspects.delete(this.component);
  }

  private get isInDoubt(): boolean {
    return this.ofData.isInDoubt || this.ofRing.isInDoubt;
  }

  /** Records the loss in the header, durably, if that is possible. */
  async recordLoss(): Promise<void> {
    try {
      await this.parts.header.change({ incarnation: '' });
      this.isLossUnrecorded = false;
      this.trust([this.ofData, this.ofRing]);
    } catch {
      // The next `component.take` reopens the component, and that reports the loss.
    }
  }

  private get component(): string {
    return this.parts.header.meta.component;
  }
}
