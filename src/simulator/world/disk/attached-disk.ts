// A simulated device as one daemon process sees it: its files, and operations that complete after their latency unless
// the process has died by then.

import type { Encryption } from '../../../model/device.ts';
import {
  type Allocation,
  DiskError,
  type DiskFile,
  type FileRange,
  type LocalDisk,
  type SuspectComponents,
} from '../../../ports/disk.ts';
import { isAllZero } from '../../../storage/block/zero-runs.ts';
import { joinInto } from '../slab.ts';
import type { Receiver } from '../time.ts';
import { addChange, apply, type Change, emptyFile, type StoredFile } from './stored-file.ts';
import { strongHash } from './strong-hash.ts';

type OperationKind =
  | 'read'
  | 'seek'
  | 'write'
  | 'discard'
  | 'sync'
  | 'writeBack'
  | 'resize'
  | 'open'
  | 'remove'
  | 'rename';

export interface DiskOperation {
  readonly kind: OperationKind;
  readonly file: string;
  readonly offset: number;
  readonly bytes: number;
}

/** The device itself, which outlives the runs. */
export interface Device {
  readonly files: Map<string, StoredFile>;
  readonly incarnation: string;
  readonly doubts: Set<string>;
  readonly capacityBytes: number;
  readonly usedBytes: number;
  readonly isFull: boolean;
  readonly isFailed: boolean;
  readonly endedWrites: number | null;
  readonly reportsHoles: boolean;
  readonly encryption: Encryption;
  readonly crc32: (bytes: Uint8Array) => number;
  isRun(run: number): boolean;
  perform(
    run: number,
    receiver: Receiver,
    operation: DiskOperation,
    done: (error: DiskError | null) => void,
  ): void;
  nextData(file: StoredFile, offset: number): number;
  admitWrite(file: StoredFile, name: string, offset: number, bytes: Uint8Array): Uint8Array;
  admitResize(file: StoredFile, sizeBytes: number): boolean;
  discarded(file: StoredFile, offset: number, length: number): void;
  removed(file: StoredFile): void;
  dropDoomed(file: StoredFile): void;
}

export class AttachedDisk implements LocalDisk {
  readonly crc32: (bytes: Uint8Array) => number;
  readonly incarnation: string;
  readonly suspects: SuspectComponents;
  readonly settled = Promise.resolve();
  readonly strongHash = async (bytes: Uint8Array) => strongHash(bytes);
  readonly #device: Device;
  readonly #run: number;
  readonly #receiver: Receiver;

  constructor(device: Device, run: number, receiver: Receiver) {
    this.#device = device;
    this.#run = run;
    this.#receiver = receiver;
    this.crc32 = device.crc32;
    this.incarnation = device.incarnation;
    this.suspects = device.doubts;
  }

  share(): AttachedDisk {
    return this;
  }

  /** The same run of the device, for another thread of the daemon. */
  inThread(thread: Receiver): LocalDisk {
    return new AttachedDisk(this.#device, this.#run, thread);
  }

  async open(name: string, options: { readonly create: boolean }): Promise<DiskFile> {
    await this.#do('open', name);
    let file = this.#device.files.get(name);
    if (file === undefined) {
      if (!options.create) throw new DiskError('missing', `no file ${name}`);
      file = emptyFile(name);
      this.#device.files.set(name, file);
    }
    return new AttachedFile(this.#device, this.#run, this.#receiver, name, file);
  }

  completedWrites(): number | null {
    return this.#device.endedWrites;
  }

  encryption(): Encryption {
    return this.#device.encryption;
  }

  async list(folder: string): Promise<string[]> {
    await this.#do('open', folder);
    const prefix = folder === '' || folder.endsWith('/') ? folder : `${folder}/`;
    return [...this.#device.files.keys()].filter((name) => name.startsWith(prefix)).sort();
  }

  async remove(name: string): Promise<void> {
    await this.#do('remove', name);
    const file = this.#device.files.get(name);
    if (file === undefined) return;
    this.#device.removed(file);
    this.#device.files.delete(name);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#do('rename', from);
    const file = this.#device.files.get(from);
    if (file === undefined) throw new DiskError('missing', `no file ${from}`);
    const replaced = this.#device.files.get(to);
    if (replaced !== undefined) this.#device.removed(replaced);
    this.#device.files.delete(from);
    file.name = to;
    this.#device.files.set(to, file);
  }

  space(): { totalBytes: number; freeBytes: number } {
    const { capacityBytes, usedBytes, isFull } = this.#device;
    return {
      totalBytes: capacityBytes,
      freeBytes: isFull ? 0 : Math.max(0, capacityBytes - usedBytes),
    };
  }

  /** Takes no time, so that measuring does not change a run. */
  async allocation(folder: string, isWanted?: (name: string) => boolean): Promise<Allocation> {
    const below = [...this.#device.files].filter(
      ([name]) => name.startsWith(`${folder}/`) && isWanted?.(name) !== false,
    );
    const files = new Map(below.map(([name, { content }]) => [name, content.heldBytes]));
    return { files, mountPoint: '/' };
  }

  #do(kind: OperationKind, file: string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#device.perform(
        this.#run,
        this.#receiver,
        { kind, file, offset: 0, bytes: 0 },
        (error) => (error === null ? resolve() : reject(error)),
      );
    });
  }
}

class AttachedFile implements DiskFile {
  readonly #device: Device;
  readonly #run: number;
  readonly #receiver: Receiver;
  readonly #name: string;
  readonly #file: StoredFile;
  #failure: DiskError | null = null;

  constructor(device: Device, run: number, receiver: Receiver, name: string, file: StoredFile) {
    this.#device = device;
    this.#run = run;
    this.#receiver = receiver;
    this.#name = name;
    this.#file = file;
  }

  get sizeBytes(): number {
    return this.#file.content.sizeBytes;
  }

  read(offset: number, target: Uint8Array, done: (error: DiskError | null) => void): void {
    this.#perform('read', offset, target.length, (error) => {
      if (error === null) this.#file.content.read(offset, target);
      done(error);
    });
  }

  nextData(offset: number, done: (next: number) => void): void {
    if (!this.#device.reportsHoles) return done(offset);
    this.#perform('seek', offset, 0, (error) =>
      done(error === null ? this.#device.nextData(this.#file, offset) : offset),
    );
  }

  write(
    offset: number,
    chunks: readonly Uint8Array[],
    done: (error: DiskError | null) => void,
  ): void {
    const bytes = concatenate(chunks);
    const isUsable = this.#device.isRun(this.#run) && !this.#device.isFailed;
    if (!isUsable || this.hasSyncFailed) return this.#perform('write', offset, bytes.length, done);
    const file = this.#file;
    const admitted = this.#device.admitWrite(file, this.#name, offset, bytes);
    const change: Change = { kind: 'write', offset, bytes: admitted, state: 'flying' };
    addChange(file, change);
    this.#perform('write', offset, bytes.length, (error) => {
      change.state = 'written';
      done(
        error ?? (admitted.length < bytes.length ? new DiskError('full', 'no space left') : null),
      );
    });
  }

  discard(offset: number, length: number, done: (error: DiskError | null) => void): void {
    const isUsable = this.#device.isRun(this.#run) && !this.#device.isFailed;
    if (!isUsable || this.hasSyncFailed) return this.#perform('discard', offset, length, done);
    const file = this.#file;
    if (offset + length > file.content.sizeBytes) {
      throw new Error(`${this.#name}: discards ${offset}+${length}, beyond its end`);
    }
    this.#device.discarded(file, offset, length);
    const change: Change = { kind: 'discard', offset, length, state: 'flying' };
    addChange(file, change);
    this.#perform('discard', offset, length, (error) => {
      change.state = 'written';
      done(error);
    });
  }

  sync(done: (error: DiskError | null) => void): void {
    const covered = this.#file.changes.filter((change) => change.state === 'written');
    this.#perform('sync', 0, 0, (error) => {
      // Another sync may have ended first, and what it made durable may have been overwritten since.
      const file = this.#file;
      const open = covered.filter((change) => file.changes.includes(change));
      if (error !== null) this.#doom(open, error);
      else if (open.length === file.changes.length) {
        file.durable.share(file.content, file.dirty);
        file.dirty.clear();
        file.changes = [];
      } else {
        for (const change of open) apply(file.durable, change, file.dirty);
        file.changes = file.changes.filter((change) => !open.includes(change));
      }
      done(error);
    });
  }

  /** If it succeeds, the changes are in the drive's cache, and a loss of power can still take them. */
  writeBack(done: (error: DiskError | null) => void): void {
    const covered = this.#file.changes.filter((change) => change.state === 'written');
    this.#perform('writeBack', 0, 0, (error) => {
      if (error !== null) this.#doom(covered, error);
      done(error);
    });
  }

  #doom(changes: readonly Change[], error: DiskError): void {
    this.#failure ??= error;
    // The length of a file belongs to the file system, which makes it durable with the next sync.
    for (const change of changes) if (change.kind !== 'resize') change.state = 'doomed';
  }

  resize(sizeBytes: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const change: Change = { kind: 'resize', sizeBytes, state: 'flying' };
      const isAdmitted = !this.hasSyncFailed && this.#device.admitResize(this.#file, sizeBytes);
      if (isAdmitted) addChange(this.#file, change);
      this.#perform('resize', 0, sizeBytes, (error) => {
        change.state = 'written';
        if (error !== null) reject(error);
        else if (isAdmitted) resolve();
        else reject(new DiskError('full', 'no space left'));
      });
    });
  }

  get hasSyncFailed(): boolean {
    return this.#failure !== null;
  }

  /** Takes time only if there are changes to drop, which a sync has failed on. A range stays cached. */
  dropCached(range?: FileRange): Promise<void> {
    if (range !== undefined) return Promise.resolve();
    if (!this.#file.changes.some((change) => change.state === 'doomed')) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#perform('read', 0, 0, (error) => {
        if (error !== null) return reject(error);
        this.#device.dropDoomed(this.#file);
        resolve();
      });
    });
  }

  async close(): Promise<void> {}

  #perform(
    kind: OperationKind,
    offset: number,
    bytes: number,
    done: (error: DiskError | null) => void,
  ): void {
    const isVoid = this.hasSyncFailed && kind !== 'read' && kind !== 'seek';
    const operation = { kind, file: this.#name, offset, bytes };
    this.#device.perform(this.#run, this.#receiver, operation, (error) =>
      done(isVoid ? this.#failure : error),
    );
  }
}

/** Writes of zeros share this, so that filling a thick replica allocates nothing. */
const zeros = new Uint8Array(4 * 2 ** 20);

/** Joins the chunks in a buffer that nobody changes. */
function concatenate(chunks: readonly Uint8Array[]): Uint8Array {
  const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
  if (length <= zeros.length && chunks.every((chunk) => isAllZero(chunk, 0, chunk.length))) {
    return zeros.subarray(0, length);
  }
  if (chunks.length === 1) return (chunks[0] as Uint8Array).slice();
  return joinInto(new Uint8Array(length), chunks);
}
