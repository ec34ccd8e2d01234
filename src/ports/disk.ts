// The disk port: the files on one of a host's devices. A write is visible at once to later reads. It survives a power
// loss only after a `sync` that began after the write had completed.

import type { Encryption } from '../model/device.ts';
import { DiskError } from '../model/errors.ts';

export type Done = (error: DiskError | null) => void;

export { DiskError };

export interface FileRange {
  readonly offset: number;
  readonly length: number;
}

export interface DiskFile {
  /** Bytes now in the file. */
  readonly sizeBytes: number;
  /** Fills `target` from `offset`; what lies beyond the end of the file reads as zeros. */
  read(offset: number, target: Uint8Array, done: Done): void;
  /** Finds the first offset from this one on that is not in a hole, as SEEK_DATA does; Infinity if there is none. All
   * before it reads as zeros. If the device cannot tell, or fails, the result is `offset`. */
  nextData(offset: number, done: (next: number) => void): void;
  /** Writes the chunks one after the other from `offset` on; they must not change until `done`. */
  write(offset: number, chunks: readonly Uint8Array[], done: Done): void;
  /** Calls back at the last moment at which a write still goes to the system together with those that follow this call. */
  beforeBatch?(callback: () => void): void;
  /** A hint that a small range was just written far from all other data. It changes nothing that can be read. */
  wroteAlone?(range: FileRange): void;
  /** A hint that small writes are filling this range in no order. It changes nothing that can be read, but the range may
   * take all its space at once. */
  wroteScattered?(range: FileRange): void;
  /** Makes a range, which must lie within the file, read as zeros. Gives its space back if the device can do that, and
   * writes zeros otherwise. The change is visible and durable under the same conditions as a write. */
  discard(offset: number, length: number, done: Done): void;
  /** Makes all writes durable that have called back. */
  sync(done: Done): void;
  /** Sends all writes that have called back to the drive, so that the next sync has little left to do. It makes nothing
   * durable. If it fails, that counts as a failed sync. Where the machine has no cheaper call, it is a sync. */
  writeBack(done: Done): void;
  /** True after a failed sync. The writes that it should have made durable may be lost, although they can still be
   * read. The file therefore takes no more changes and syncs until it is opened again. */
  readonly hasSyncFailed: boolean;
  /** Drops the cached content of the file that will not be written any more. From then on reads return what the device
   * has. With a range, only that is dropped, as far as the machine can. */
  dropCached(range?: FileRange): Promise<void>;
  /** Cuts or extends (with zeros, sparse) the file. */
  resize(sizeBytes: number): Promise<void>;
  /** Appends zeros without writing them: the range, which must lie beyond the end of the file, gets its space and stays a
   * hole. False: the zeros have to be written. */
  preallocate?(range: FileRange): Promise<boolean>;
  /** When the file was last written, in Unix milliseconds. Absent if the device does not record that. */
  modifiedAt?(): Promise<number | null>;
  close(): Promise<void>;
}

/** Names of components that may have lost writes because a sync failed. They are kept as long as the machine may still
 * hold unsynced data. They are not kept on the device, which may fail to store them. */
export interface SuspectComponents {
  has(name: string): boolean;
  add(name: string): void;
  delete(name: string): void;
}

/** Sets each of the first `sums` to the CRC-32 of one block of 4 KiB of `bytes`. */
export type BlockCrcs = (bytes: Uint8Array, sums: Uint32Array) => void;

/** Plain data from which another thread of the daemon can open the same device, once. Only the ports read it. */
export type SharedDevice = object;

export interface Allocation {
  readonly files: ReadonlyMap<string, number>;
  readonly mountPoint: string | null;
}

export interface LocalDisk {
  /** CRC-32, the same as `crc32` of the model, but as fast as the machine can compute it. */
  readonly crc32: (bytes: Uint8Array) => number;
  /** Absent if the machine has nothing faster than `crc32` for each block. */
  readonly blockCrcs?: BlockCrcs | undefined;
  /** The SHA-256 of whole blocks, computed on another thread if they are many. They must not change meanwhile. */
  readonly strongHash: (bytes: Uint8Array) => Promise<Uint8Array>;
  /**
   * Changes whenever writes that were not synced may have been lost (power loss, reboot). The end
   * of the daemon's process alone does not change it.
   */
  readonly incarnation: string;
  readonly suspects: SuspectComponents;
  /** Resolves when `incarnation` is final. Finding out whether writes were lost takes as long as writing everything
   * that is not written yet. */
  readonly settled: Promise<void>;
  /** Opens a file. If there is none, it is created durably with `create`; without, the call rejects with `missing`.
   * Names are relative paths with `/`; folders are created as needed. */
  open(name: string, options: { readonly create: boolean }): Promise<DiskFile>;
  /** Returns the full names (as `open` takes them) of all files below a folder, sorted; empty if there is none. */
  list(folder: string): Promise<string[]>;
  /** Removes a file durably; no error where there is none. */
  remove(name: string): Promise<void>;
  /** Renames durably, replacing the target. */
  rename(from: string, to: string): Promise<void>;
  space(): { readonly totalBytes: number; readonly freeBytes: number };
  /** The space that each file below a folder takes, by its full name, and where the file system is mounted. Each file costs a
   * call to the device, and `isWanted` leaves out the others. */
  allocation(folder: string, isWanted?: (name: string) => boolean): Promise<Allocation>;
  /** Grows while calls wait because the daemon has no file descriptor or kernel memory. Such a wait is no fault of the
   * device. */
  shortages?(): number;
  /** Number of writes that the device has completed, whoever made them; null: unknown. */
  completedWrites(): number | null;
  /** As last examined. It can change while the device is in use, such as when a volume gets another drive. */
  encryption(): Encryption;
  /** See `WorkerPorts.openDevice`. */
  share(): SharedDevice;
}
