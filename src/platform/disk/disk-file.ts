// One file of the store, read and written at offsets. Adds what the port promises and the system calls do not: short
// reads and writes are continued, the size is cached, and a failed sync stays failed. Linux reports a writeback error
// only once, to one fdatasync, and then marks the pages clean. So only one sync runs at a time, callers that arrive
// meanwhile share the next one, and after an error the file refuses writes and syncs until it is reopened. A
// write-back can get that one report too, so it never runs beside a sync, and its failure is that of a sync.
//
// A descriptor number is reused once its file is closed, so a call that is still queued would hit another file. The
// descriptor is therefore closed only when all its calls have completed. `close` does not wait for reads, though: a
// failing device may take minutes to reject one.

import { fdatasync, read, writev } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { InFlight } from '../../model/primitives/in-flight.ts';
import { DiskError, type DiskFile, type Done, type FileRange } from '../../ports/disk.ts';
import { DeviceLimiters } from '../linux/call-limiter.ts';
import { dropCached } from '../linux/fadvise.ts';
import { allocateExactly, hasSpaceToSpare, punchHole } from '../linux/fallocate.ts';
import { allocateByRing, readByRing } from '../linux/io-uring.ts';
import { nextData } from '../linux/seek-data.ts';
import { writeDirtyPages } from '../linux/sync-file-range.ts';
import { PolledWait } from '../polling.ts';
import { atEndOfTurn } from '../turn.ts';
import { CallBatcher } from './batcher.ts';

/** Larger reads and writes are not batched: for them the switch to a thread is a small part of the cost. */
const maxSmallBytes = 16 * 1024;

/** From this size on, reads look for a hole first. It is the size of a region, which is what copying a disk reads at
 * once. */
const maybeHoleBytes = 1024 * 1024;

/** Further hints of lone or scattered writes are dropped. */
const maxAllocating = 64;

/** Closes files that nobody refers to any more, such as those of a device that could only be opened in part. If this
 * was left to Node, it would end the process. */
const forgotten = new FinalizationRegistry<FileHandle>((handle) => {
  handle.close().catch(() => undefined);
});

/** Written by discards if the file system has no holes. */
const zeros = new Uint8Array(1024 * 1024);

export function toDiskError(error: unknown, what: string): DiskError {
  if (error instanceof DiskError) return error;
  const { code, message } = error as NodeJS.ErrnoException;
  const kind =
    code === 'ENOSPC' || code === 'EDQUOT' ? 'full' : code === 'ENOENT' ? 'missing' : 'failed';
  return new DiskError(kind, `${what}: ${message}`, { cause: error });
}

export interface FileSystemTraits {
  /** False on ZFS, where looking for data in a file that was just written waits until the whole pool has synced. */
  readonly isSeekCheap: boolean;
  /** See `reservesAroundWrites`. */
  readonly reservesAround: boolean;
  /** See `shredsScatteredWrites`. */
  readonly shreds?: boolean;
  /** See `suitsRing`. */
  readonly suitsRing?: boolean;
  /** See `canWriteBack`. */
  readonly canWriteBack?: boolean;
}

export async function openDiskFile(
  handle: FileHandle,
  name: string,
  limiters = new DeviceLimiters(),
  traits: FileSystemTraits = { isSeekCheap: true, reservesAround: false },
): Promise<DiskFile> {
  return new NodeDiskFile(handle, name, (await handle.stat()).size, limiters, traits);
}

class NodeDiskFile implements DiskFile {
  sizeBytes: number;
  readonly #handle: FileHandle;
  readonly #name: string;
  readonly #limiters: DeviceLimiters;
  readonly #traits: FileSystemTraits;
  /** Ranges that are being allocated. */
  #allocating = 0;
  readonly #reads: CallBatcher;
  readonly #writes: CallBatcher;
  readonly #waits = { call: new PolledWait(), nextRequest: new PolledWait() };
  #failure: DiskError | null = null;
  /** A sync or a write-back is under way. */
  #syncing = false;
  /** The last long read found data, so the next one does not look for a hole first. */
  #isAmidData = false;
  #waiting: Done[] = [];
  readonly #underWay = { reads: new InFlight(), changes: new InFlight() };
  #closed: Promise<void> | null = null;

  constructor(
    handle: FileHandle,
    name: string,
    sizeBytes: number,
    limiters: DeviceLimiters,
    traits: FileSystemTraits,
  ) {
    this.#traits = traits;
    this.#handle = handle;
    this.#name = name;
    this.#limiters = limiters;
    this.sizeBytes = sizeBytes;
    this.#reads = new CallBatcher('read', handle, limiters.calls);
    this.#writes = new CallBatcher('write', handle, limiters.calls);
    forgotten.register(this, handle);
  }

  /** Counts a call as begun, and returns the callback that ends it. Null if the file is closed; `done` then gets the
   * error. */
  #asked(what: string, done: Done, calls = this.#underWay.changes): Done | null {
    if (this.#closed !== null) {
      setImmediate(done, new DiskError('failed', `${what} ${this.#name}: it is closed`));
      return null;
    }
    calls.began();
    return (error) => {
      calls.ended();
      done(error);
    };
  }

  read(offset: number, target: Uint8Array, done: Done): void {
    const ended = this.#asked('reading', done, this.#underWay.reads);
    if (ended !== null) this.#read(offset, target, ended);
  }

  #read(offset: number, target: Uint8Array, done: Done): void {
    if (target.length === 0) return void setImmediate(done, null);
    if (target.length >= maybeHoleBytes && this.#traits.isSeekCheap) {
      const landed: Done = (error) => {
        this.#isAmidData = error === null && target.subarray(0, 64).some((byte) => byte !== 0);
        done(error);
      };
      if (this.#isAmidData) return this.#readSingly(offset, target, landed);
      return this.#readUnlessHole(offset, target, landed);
    }
    if (target.length > maxSmallBytes) return this.#readSingly(offset, target, done);
    this.#waits.nextRequest.end();
    this.#reads.add(offset, target, (isWhole) => {
      if (isWhole) done(null);
      else if (this.#traits.suitsRing === true) this.#readByRing(offset, target, done);
      else this.#readSingly(offset, target, this.#polled(done));
    });
  }

  #readByRing(offset: number, target: Uint8Array, done: Done): void {
    this.#limiters.calls.run((ended) => {
      const landed = (isWhole: boolean): void => {
        ended();
        if (isWhole) done(null);
        else this.#readSingly(offset, target, this.#polled(done));
      };
      if (!readByRing(this.#handle.fd, offset, target, landed)) landed(false);
    });
  }

  /** Polls for the end of a small call that has no batch, and then for the request that follows it. */
  #polled(done: Done): Done {
    const { call, nextRequest } = this.#waits;
    call.begin();
    return (error) => {
      call.end();
      nextRequest.begin();
      done(error);
    };
  }

  #readUnlessHole(offset: number, target: Uint8Array, done: Done): void {
    this.#limiters.calls.run((ended) =>
      nextData(this.#handle.fd, offset, (next) => {
        ended();
        if (next < offset + target.length) return this.#readSingly(offset, target, done);
        target.fill(0);
        done(null);
      }),
    );
  }

  #readSingly(offset: number, target: Uint8Array, done: Done): void {
    this.#limiters.calls.run((ended) =>
      read(this.#handle.fd, target, 0, target.length, offset, (error, bytesRead) => {
        ended();
        if (error !== null) return done(toDiskError(error, `reading ${this.#name}`));
        if (bytesRead === target.length) return done(null);
        if (bytesRead > 0) {
          return this.#readSingly(offset + bytesRead, target.subarray(bytesRead), done);
        }
        target.fill(0);
        done(null);
      }),
    );
  }

  nextData(offset: number, done: (next: number) => void): void {
    let found = offset;
    const ended = this.#asked('seeking in', () => done(found), this.#underWay.reads);
    if (ended === null) return;
    const { isSeekCheap } = this.#traits;
    const limiter = isSeekCheap ? this.#limiters.calls : this.#limiters.slowSeeks;
    // "Cannot tell" is a valid answer, and better than waiting for one sync after another.
    if (!isSeekCheap && limiter.isBusy) return void setImmediate(ended, null);
    limiter.run((over) =>
      nextData(this.#handle.fd, offset, (next) => {
        over();
        found = next;
        ended(null);
      }),
    );
  }

  write(offset: number, chunks: readonly Uint8Array[], done: Done): void {
    const ended = this.#asked('writing', done);
    if (ended !== null) this.#write(offset, chunks, ended);
  }

  #write(offset: number, chunks: readonly Uint8Array[], done: Done): void {
    if (this.#failure !== null) return void setImmediate(done, this.#failure);
    let length = 0;
    for (const chunk of chunks) length += chunk.length;
    if (length === 0) return void setImmediate(done, null);
    const [only] = chunks;
    if (only === undefined || chunks.length > 1 || length > maxSmallBytes) {
      return this.#writeSingly(offset, chunks, length, done);
    }
    this.#waits.nextRequest.end();
    this.#writes.add(offset, only, (isWhole) => {
      if (!isWhole) return this.#writeSingly(offset, chunks, length, this.#polled(done));
      this.#reaches(offset + length);
      done(null);
    });
  }

  #writeSingly(offset: number, chunks: readonly Uint8Array[], length: number, done: Done): void {
    this.#limiters.calls.run((ended) =>
      writev(this.#handle.fd, chunks, offset, (error, bytesWritten) => {
        ended();
        if (error !== null) return done(toDiskError(error, `writing ${this.#name}`));
        const end = offset + bytesWritten;
        this.#reaches(end);
        if (bytesWritten === length) return done(null);
        if (bytesWritten > 0) return this.#write(end, skip(chunks, bytesWritten), done);
        done(new DiskError('failed', `writing ${this.#name}: the device accepted no bytes`));
      }),
    );
  }

  beforeBatch(callback: () => void): void {
    atEndOfTurn(callback);
  }

  wroteAlone(range: FileRange): void {
    if (this.#traits.reservesAround) this.#allocateIfCheap(range);
  }

  /** The range may be 50 times its data, which must not fill a device that has room for the data. */
  wroteScattered(range: FileRange): void {
    if (this.#traits.shreds !== true || !this.#takesHints) return;
    const { changes } = this.#underWay;
    changes.began();
    this.#allocating += 1;
    void this.#limiters.calls
      .runAsync(() => hasSpaceToSpare(this.#handle.fd))
      .then((hasSpace) => {
        this.#allocating -= 1;
        if (hasSpace) this.#allocateIfCheap(range);
        changes.ended();
      });
  }

  get #takesHints(): boolean {
    return this.#closed === null && this.#allocating < maxAllocating;
  }

  /** Nobody waits for it, and its failure is ignored. */
  #allocateIfCheap({ offset, length }: FileRange): void {
    if (!this.#takesHints) return;
    const ended = (): void => {
      this.#allocating -= 1;
      this.#underWay.changes.ended();
    };
    const isTaken =
      this.#traits.suitsRing === true && allocateByRing(this.#handle.fd, offset, length, ended);
    if (!isTaken) return this.#allocate(offset, length, () => {});
    this.#allocating += 1;
    this.#underWay.changes.began();
  }

  #allocate(offset: number, length: number, done: (isAllocated: boolean) => void): void {
    const { changes } = this.#underWay;
    changes.began();
    this.#allocating += 1;
    this.#limiters.calls.run((ended) =>
      allocateExactly(this.#handle.fd, offset, length, (isAllocated) => {
        ended();
        this.#allocating -= 1;
        done(isAllocated);
        changes.ended();
      }),
    );
  }

  #reaches(end: number): void {
    if (end > this.sizeBytes) this.sizeBytes = end;
  }

  discard(offset: number, length: number, done: Done): void {
    const ended = this.#asked('discarding in', done);
    if (ended !== null) this.#discard(offset, length, ended);
  }

  #discard(offset: number, length: number, done: Done): void {
    if (this.#failure !== null) return void setImmediate(done, this.#failure);
    if (offset + length > this.sizeBytes) {
      const range = `${offset}+${length} of ${this.sizeBytes} bytes`;
      const error = new DiskError('failed', `discarding ${range} of ${this.#name}: beyond its end`);
      return void setImmediate(done, error);
    }
    if (length === 0) return void setImmediate(done, null);
    const { calls, discards } = this.#limiters;
    discards.run((over) =>
      calls.run((ended) =>
        punchHole(this.#handle.fd, offset, length, (outcome) => {
          ended();
          over();
          if (outcome === 'punched') done(null);
          else if (outcome === 'unsupported') this.#writeZeros(offset, length, done);
          else done(toDiskError(outcome, `discarding in ${this.#name}`));
        }),
      ),
    );
  }

  #writeZeros(offset: number, length: number, done: Done): void {
    const piece = Math.min(zeros.length, length);
    this.#write(offset, [zeros.subarray(0, piece)], (error) => {
      if (error !== null || piece === length) done(error);
      else this.#writeZeros(offset + piece, length - piece, done);
    });
  }

  sync(done: Done): void {
    const ended = this.#asked('syncing', done);
    if (ended !== null) this.#sync(ended);
  }

  #sync(done: Done): void {
    this.#waiting.push(done);
    if (this.#syncing) return;
    // The writes of a batch complete in one turn. If the first began its sync at once, the others would need a second.
    this.#syncing = true;
    atEndOfTurn(() => this.#syncNext());
  }

  #syncNext(): void {
    const served = this.#waiting;
    this.#waiting = [];
    this.#syncing = true;
    const finish = (error: DiskError | null) => this.#finish(served, error);
    if (this.#failure !== null) return void setImmediate(finish, null);
    this.#limiters.syncs.run((ended) => {
      const isKnown = this.#limiters.syncBegan();
      fdatasync(this.#handle.fd, (error) => {
        ended();
        finish(error === null ? null : toDiskError(error, `syncing ${this.#name}`));
        isKnown(error !== null);
      });
    });
  }

  #finish(served: readonly Done[], error: DiskError | null): void {
    this.#failure ??= error;
    this.#syncing = false;
    for (const done of served) done(this.#failure);
    // A callback may have begun the next one already.
    if (this.#waiting.length > 0 && !this.#syncing) this.#syncNext();
  }

  writeBack(done: Done): void {
    const ended = this.#asked('writing back', done);
    if (ended === null) return;
    if (this.#traits.canWriteBack !== true) return this.#sync(ended);
    const { writeBacks, syncs } = this.#limiters;
    // Until it has a thread, it does not keep this file's syncs waiting.
    writeBacks.run((over) =>
      syncs.run((released) =>
        this.#writeBack(ended, () => {
          released();
          over();
        }),
      ),
    );
  }

  #writeBack(done: Done, release: () => void): void {
    if (this.#syncing || this.#waiting.length > 0 || this.#failure !== null) {
      release();
      return this.#sync(done);
    }
    this.#syncing = true;
    const isKnown = this.#limiters.syncBegan();
    writeDirtyPages(this.#handle.fd, (error) => {
      release();
      this.#finish([done], error && toDiskError(error, `writing back ${this.#name}`));
      isKnown(error !== null);
    });
  }

  get hasSyncFailed(): boolean {
    return this.#failure !== null;
  }

  dropCached(range?: FileRange): Promise<void> {
    const drop = () => dropCached(this.#handle.fd, range?.offset, range?.length);
    return this.#explained('dropping the cached pages of', this.#limiters.calls.runAsync(drop));
  }

  async resize(sizeBytes: number): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    const truncate = () => this.#handle.truncate(sizeBytes);
    await this.#explained('resizing', this.#limiters.calls.runAsync(truncate));
    this.sizeBytes = sizeBytes;
  }

  preallocate({ offset, length }: FileRange): Promise<boolean> {
    if (this.#closed !== null || this.#failure !== null) return Promise.resolve(false);
    return new Promise((resolve) =>
      this.#allocate(offset, length, (isAllocated) => {
        if (!isAllocated) return resolve(false);
        resolve(this.resize(Math.max(this.sizeBytes, offset + length)).then(() => true));
      }),
    );
  }

  async modifiedAt(): Promise<number> {
    return Math.floor((await this.#explained('examining', this.#handle.stat())).mtimeMs);
  }

  #explained<Result>(what: string, call: Promise<Result>): Promise<Result> {
    return call.catch((error: unknown) => {
      throw toDiskError(error, `${what} ${this.#name}`);
    });
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    const { reads, changes } = this.#underWay;
    await idle(changes);
    const closed = idle(reads).then(() => this.#handle.close());
    if (!reads.isIdle) return void closed.catch(() => undefined);
    await this.#explained('closing', closed);
  }
}

const idle = (calls: InFlight): Promise<void> => new Promise((resolve) => calls.idle(resolve));

/** The chunks without their first `bytes` bytes. */
function skip(chunks: readonly Uint8Array[], bytes: number): Uint8Array[] {
  const rest: Uint8Array[] = [];
  let left = bytes;
  for (const chunk of chunks) {
    if (left < chunk.length) rest.push(left === 0 ? chunk : chunk.subarray(left));
    left = Math.max(0, left - chunk.length);
  }
  return rest;
}
