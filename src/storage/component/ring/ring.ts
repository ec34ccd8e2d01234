// The life of a component's ring: it is created on demand, drained in the background, and removed. docs/internals/protocols/ring.md.

import { limits } from '../../../model/limits.ts';
import { batched, Mutex } from '../../../model/primitives/mutex.ts';
import type { Timer } from '../../../ports/clock.ts';
import { DiskError, type Done, type LocalDisk } from '../../../ports/disk.ts';
import type { Versions } from '../../block/messages.ts';
import type { Assembly } from '../assemble.ts';
import type { ReadTimeout } from '../block-reads.ts';
import { ringBytesFor, ringPath } from '../layout.ts';
import { type DrainParts, drain } from './drain.ts';
import { RingFile } from './ring-file.ts';

const { blockBytes } = limits;
/** A drain begins when the current half is so full, or its first record so old. */
const drainAt = { fullness: 0.6, ageMs: 1000 };
const retryMs = 5000;
/** A file that has had no record for so long is removed. After a crash it would have to be read, and be whole. */
const maxUnusedMs = 600_000;
/** How long a component makes no new ring after its ring's file could not be written. */
const pauseMs = 60_000;
/** The free space that a ring needs, in multiples of its size. */
const minFreeRings = 64;

/** What the writer and the host allow. `always`: see `Probe.forcesRings`. */
export type RingUse = 'never' | 'onDemand' | 'always';

export interface RingParts extends DrainParts, Pick<Assembly, 'header' | 'ringFile'> {
  readonly disk: LocalDisk;
  readonly timeout: ReadTimeout | null;
  readonly onDrained: () => void;
}

export class Ring {
  use: RingUse = 'never';
  /** Called when a step of a drain begins; the returned function when it has succeeded. */
  onStep: () => () => void = () => () => {};
  /** The highest that the writer has sent. */
  versions: Versions;
  file: RingFile | null;
  /** Why the last drain has failed; null if it has not. */
  failure: DiskError | null = null;
  readonly #parts: RingParts;
  /** Held while the file is created, drained or removed. */
  readonly #changes = new Mutex();
  #timer: Timer | null = null;
  #unusedTimer: Timer | undefined;
  #pausedUntilMs = 0;
  #removals = 0;
  #isClosed = false;
  /** The ring's file was opened after a sync of its replica had failed, and has got no write since. */
  #isSuspect: boolean;

  constructor(parts: RingParts) {
    const { version = 0, confirmed = 0 } = parts.ringFile?.stamp ?? {};
    this.#parts = parts;
    this.versions = { version, confirmed };
    this.file = parts.ringFile;
    parts.syncs.writeBack.livePlaces = () => this.file?.size ?? 0;
    this.#isSuspect = this.file !== null && parts.header.meta.incarnation === '';
    if (this.file !== null && !this.#isSuspect) this.#drainSoon(true);
  }

  /** A drain may be what has made the last sync fail. Another such failure would keep the last replica from being read and
   * copied, so only a write begins a drain now. */
  get isResting(): boolean {
    return this.#isSuspect && this.use === 'never';
  }

  /** No block is live. */
  get isEmpty(): boolean {
    return this.file === null || this.file.size === 0;
  }

  /** The live blocks that the range touches, in ascending order. */
  liveIn(offset: number, length: number): number[] {
    if (this.file === null || this.isEmpty) return [];
    const end = Math.ceil((offset + length) / blockBytes);
    return this.file.within(Math.floor(offset / blockBytes), end);
  }

  /** The file, if it takes so many more blocks now. */
  withRoomFor(blocks: number): RingFile | null {
    const { file } = this;
    if (file === null || this.use === 'never' || this.failure !== null || this.#removals > 0)
      return null;
    return file.fullness(this.#maxBlocks, blocks) <= 1 ? file : null;
  }

  /** Begins to create the file, if there is none and that is possible. */
  wanted(): void {
    const { disk, header, timeout } = this.#parts;
    if (this.file !== null || timeout === null || this.#changes.pending > 0) return;
    if (this.use === 'never' || timeout.clock.now() < this.#pausedUntilMs || this.#removals > 0)
      return;
    if (!this.#hasSpace) return this.#pause();
    void this.#changes.run(async () => {
      try {
        if (!this.#isClosed) this.file = await RingFile.create(this.#parts, this.#bytes);
        this.#removeWhenUnused();
      } catch {
        this.#pause();
        // A header whose change has failed may name the file all the same.
        const { component, ring = { start: 1 } } = header.meta;
        await header
          .change({ ring: { start: ring.start } })
          .then(() => disk.remove(ringPath(component)))
          .catch(() => undefined);
      }
    });
  }

  /** Call this when a record was written, or could not be, or the ring is no longer wanted. */
  changed(error: DiskError | null, isWanted: boolean): void {
    if (error !== null) this.#pause();
    this.#isSuspect = false;
    // A running drain looks at the current half when it ends.
    this.#drainSoon(this.#changes.pending === 0 && (!isWanted || this.#isFilled));
  }

  #drainSoon(isUrgent: boolean): void {
    if (this.#isClosed) return;
    if (isUrgent && this.failure === null) return void this.drain().catch(() => undefined);
    const afterMs = this.failure === null ? drainAt.ageMs : retryMs;
    this.#timer ??=
      this.#parts.timeout?.clock.after(afterMs, () => {
        this.#timer = null;
        this.drain().catch(() => undefined);
      }) ?? null;
  }

  /** Resolves when all records that are written by now are retired. Rejects with a DiskError. */
  readonly drain = batched(() => this.#changes.run(() => this.#drain()));

  /** Calls back when the range has no live block, at once if it has none. The caller keeps other writes out of it. */
  whenRetired(offset: number, length: number, done: Done): void {
    if (this.liveIn(offset, length).length === 0) return done(null);
    this.drain().then(() => this.whenRetired(offset, length, done), done);
  }

  /** Drains the ring and removes its file, as far as the device allows. No new one is made until `work` has ended. */
  async without<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#removals += 1;
    try {
      await this.#changes.idle();
      if (this.file !== null && !this.isResting) await this.drain().catch(() => undefined);
      return await work();
    } finally {
      this.#removals -= 1;
    }
  }

  /** `isKept`: see `OpenComponent.close`. */
  async close(isKept: boolean): Promise<void> {
    if (isKept) await this.without(async () => {});
    await this.#changes.idle();
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#changes.idle();
    this.#unusedTimer?.cancel();
    await this.file?.close();
  }

  async #drain(): Promise<void> {
    const { file } = this;
    if (this.#isClosed) throw new DiskError('failed', 'the component is closed');
    if (file === null) return;
    this.#isSuspect = false;
    this.#timer?.cancel();
    this.#timer = null;
    try {
      file.isEnding ||= this.#removals > 0 || !this.#hasSpace;
      if (file.isSealed) await this.#drainHalf(file);
      if (file.hasRecords) await this.#drainHalf(file);
      while (file.isEnding && file.hasRecords) await this.#drainHalf(file);
      this.failure = null;
      if (file.isEnding) await this.#removeFile(file);
      this.#parts.onDrained();
    } catch (error) {
      this.failure = error instanceof DiskError ? error : new DiskError('failed', String(error));
      throw this.failure;
    } finally {
      if (this.file !== null && (file.hasRecords || file.isEnding)) this.#drainSoon(this.#isFilled);
      this.#removeWhenUnused();
    }
  }

  #removeWhenUnused(): void {
    this.#unusedTimer?.cancel();
    if (this.file === null) return;
    const remove = (): void => void this.without(async () => {});
    this.#unusedTimer = this.#parts.timeout?.clock.after(maxUnusedMs, remove);
  }

  async #drainHalf(file: RingFile): Promise<void> {
    const { blocks, versions } = await file.seal(this.versions);
    const step = async (work: () => Promise<void>): Promise<void> => {
      const succeeded = this.onStep();
      await work();
      succeeded();
    };
    await drain(this.#parts, blocks, versions, step);
    await step(() => file.retire(this.#parts.logged?.durable.end));
  }

  async #removeFile(file: RingFile): Promise<void> {
    await file.remove();
    this.file = null;
    await file.close();
  }

  #pause(): void {
    this.#pausedUntilMs = (this.#parts.timeout?.clock.now() ?? 0) + pauseMs;
  }

  /** Of a half. Draining both then takes no longer than a sync may. */
  get #maxBlocks(): number {
    return this.#parts.syncs.writeBack.batchPlaces / 2;
  }

  get #bytes(): number {
    return ringBytesFor(this.use === 'always' ? 0 : this.#parts.header.meta.sizeBytes);
  }

  get #isFilled(): boolean {
    return (this.file?.fullness(this.#maxBlocks) ?? 0) >= drainAt.fullness;
  }

  get #hasSpace(): boolean {
    try {
      return this.#parts.disk.space().freeBytes >= minFreeRings * this.#bytes;
    } catch {
      return false;
    }
  }
}
