// Wraps a device to observe the latency of a small write plus its sync, the load, and which operations fail. Nothing is
// written only to be measured; one write is timed at a time.

import { LinkedList, type ListNode } from '../../model/primitives/linked-list.ts';
import { sum } from '../../model/primitives/totals.ts';
import type { Clock } from '../../ports/clock.ts';
import type { DiskError, DiskFile, FileRange, LocalDisk } from '../../ports/disk.ts';
import { beforeBatch } from '../../ports/disk-calls.ts';

type Done = (error: DiskError | null) => void;

export interface DeviceLoad {
  /** Reads, writes, discards and syncs in flight. */
  readonly calls: number;
  /** Since the device was opened. */
  readonly writtenBytes: number;
}

/** What one thread has measured. */
export interface DeviceFigures extends DeviceLoad {
  readonly latencyMs: number | null;
  readonly syncingMs: number;
}

export interface MeasuredDisk extends LocalDisk {
  load(): DeviceLoad;
  /** Moving average of a small write plus its sync; null: nothing was made durable yet. */
  latencyMs(): number | null;
  /** How long the oldest unfinished sync has been under way; 0: there is none. */
  syncingMs(): number;
  figures(): DeviceFigures;
  /** Replaces what a worker thread has measured. All results include that. */
  include(worker: number, figures: DeviceFigures): void;
  /** An operation of a worker thread has failed. */
  reportError(error: DiskError): void;
}

/** The weight of the newest measurement in the average. */
const newest = 1 / 16;
/** Longer writes are not measured: they take time for their length. */
const smallBytes = 64 * 1024;

class Average {
  valueMs: number | null = null;

  add(ms: number): void {
    this.valueMs = this.valueMs === null ? ms : this.valueMs + (ms - this.valueMs) * newest;
  }
}

interface Syncing extends ListNode {
  readonly sinceMs: number;
}

class Watch {
  readonly writes = new Average();
  readonly syncs = new Average();
  /** Syncs that are under way, the oldest first. */
  readonly syncing = new LinkedList<Syncing>();
  /** A write is being timed. */
  isTiming = false;
  calls = 0;
  writtenBytes = 0;
  readonly clock: Clock;
  readonly onError: (error: DiskError) => void;

  constructor(clock: Clock, onError: (error: DiskError) => void) {
    this.clock = clock;
    this.onError = onError;
  }

  figures(): DeviceFigures {
    const { calls, writtenBytes } = this;
    const syncMs = this.syncs.valueMs;
    const oldest = this.syncing.first;
    return {
      calls,
      writtenBytes,
      latencyMs: syncMs === null ? null : syncMs + (this.writes.valueMs ?? 0),
      syncingMs: oldest === null ? 0 : this.clock.now() - oldest.sinceMs,
    };
  }

  reporting(done: Done): Done {
    this.calls += 1;
    return (error) => {
      this.calls -= 1;
      if (error !== null) this.onError(error);
      done(error);
    };
  }

  async attempt<T>(action: Promise<T>): Promise<T> {
    try {
      return await action;
    } catch (error) {
      this.onError(error as DiskError);
      throw error;
    }
  }
}

export function measured(
  disk: LocalDisk,
  clock: Clock,
  /** Called with the error of any operation, before the operation's caller hears of it. */
  onError: (error: DiskError) => void = () => {},
  /** Takes the place of the disk's own `incarnation` where that does not tell every loss of writes. */
  incarnation?: string,
): MeasuredDisk {
  const watch = new Watch(clock, onError);
  const workers = new Map<number, DeviceFigures>();
  const figures = () =>
    workers.size === 0 ? watch.figures() : combined([watch.figures(), ...workers.values()]);
  return {
    crc32: disk.crc32,
    blockCrcs: disk.blockCrcs,
    strongHash: disk.strongHash,
    get incarnation() {
      return incarnation ?? disk.incarnation;
    },
    suspects: disk.suspects,
    settled: disk.settled,
    open: async (name, options) => {
      // A missing file is not a fault of the device.
      const file = await disk.open(name, options).catch((error: DiskError) => {
        if (options.create || error.kind !== 'missing') onError(error);
        throw error;
      });
      return new MeasuredFile(file, watch);
    },
    list: (folder) => watch.attempt(disk.list(folder)),
    remove: (name) => watch.attempt(disk.remove(name)),
    rename: (from, to) => watch.attempt(disk.rename(from, to)),
    space: () => disk.space(),
    allocation: (folder, isWanted) => disk.allocation(folder, isWanted),
    completedWrites: () => disk.completedWrites(),
    encryption: () => disk.encryption(),
    share: () => disk.share(),
    figures,
    load: figures,
    latencyMs: () => figures().latencyMs,
    syncingMs: () => figures().syncingMs,
    include: (worker, reported) => void workers.set(worker, reported),
    reportError: onError,
  };
}

function combined(threads: readonly DeviceFigures[]): DeviceFigures {
  const latencies = threads.flatMap(({ latencyMs }) => latencyMs ?? []);
  return {
    calls: sum(threads.map(({ calls }) => calls)),
    writtenBytes: sum(threads.map(({ writtenBytes }) => writtenBytes)),
    latencyMs: latencies.length === 0 ? null : sum(latencies) / latencies.length,
    syncingMs: Math.max(...threads.map(({ syncingMs }) => syncingMs)),
  };
}

class MeasuredFile implements DiskFile {
  readonly #file: DiskFile;
  readonly #watch: Watch;

  constructor(file: DiskFile, watch: Watch) {
    this.#file = file;
    this.#watch = watch;
  }

  get sizeBytes(): number {
    return this.#file.sizeBytes;
  }

  read(offset: number, target: Uint8Array, done: Done): void {
    this.#file.read(offset, target, this.#watch.reporting(done));
  }

  nextData(offset: number, done: (next: number) => void): void {
    this.#file.nextData(offset, done);
  }

  write(offset: number, chunks: readonly Uint8Array[], done: Done): void {
    const watch = this.#watch;
    const reported = watch.reporting(done);
    const bytes = lengthOf(chunks);
    watch.writtenBytes += bytes;
    if (watch.isTiming) return this.#file.write(offset, chunks, reported);
    watch.isTiming = true;
    const startedAtMs = watch.clock.now();
    this.#file.write(offset, chunks, (error) => {
      watch.isTiming = false;
      if (error === null && bytes <= smallBytes) watch.writes.add(watch.clock.now() - startedAtMs);
      reported(error);
    });
  }

  beforeBatch(callback: () => void): void {
    beforeBatch(this.#file, callback);
  }

  wroteAlone(range: FileRange): void {
    this.#file.wroteAlone?.(range);
  }

  wroteScattered(range: FileRange): void {
    this.#file.wroteScattered?.(range);
  }

  discard(offset: number, length: number, done: Done): void {
    this.#file.discard(offset, length, this.#watch.reporting(done));
  }

  sync(done: Done): void {
    this.#file.sync(this.#syncing(done, this.#watch.syncs));
  }

  /** Its time follows from its amount, so it does not count as latency. */
  writeBack(done: Done): void {
    this.#file.writeBack(this.#syncing(done, null));
  }

  #syncing(done: Done, times: Average | null): Done {
    const watch = this.#watch;
    const sync: Syncing = { sinceMs: watch.clock.now(), previous: null, next: null };
    const reported = watch.reporting(done);
    watch.syncing.add(sync);
    return (error) => {
      watch.syncing.remove(sync);
      if (error === null) times?.add(watch.clock.now() - sync.sinceMs);
      reported(error);
    };
  }

  get hasSyncFailed(): boolean {
    return this.#file.hasSyncFailed;
  }

  dropCached(range?: FileRange): Promise<void> {
    return this.#watch.attempt(this.#file.dropCached(range));
  }

  resize(sizeBytes: number): Promise<void> {
    return this.#watch.attempt(this.#file.resize(sizeBytes));
  }

  async preallocate(range: FileRange): Promise<boolean> {
    return (await this.#file.preallocate?.(range)) ?? false;
  }

  async modifiedAt(): Promise<number | null> {
    return (await this.#file.modifiedAt?.()) ?? null;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

function lengthOf(chunks: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const chunk of chunks) bytes += chunk.length;
  return bytes;
}
