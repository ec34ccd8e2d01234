// The interface of a disk towards a block protocol server such as NBD: a range of bytes with a volatile write cache.

import type { HoldfastError } from '../../model/errors.ts';

export type Done = (error: HoldfastError | null) => void;

export type ReadDone = (error: HoldfastError | null, bytes: Uint8Array) => void;

export interface ZeroOptions {
  /** Deallocate the range. Otherwise it keeps its space, or gets some if it has none. */
  readonly unmap: boolean;
  readonly fua: boolean;
}

export interface Extent {
  readonly length: number;
  readonly isZero: boolean;
  /** Only in a dirty bitmap. */
  readonly isDirty?: boolean;
}

export interface BlockDevice {
  /** A dirty bitmap, and the name of its metadata context. The extents cover a beginning of the range. */
  readonly dirtyBitmap?: {
    readonly context: string;
    extents(offset: number, length: number, wantsOne: boolean): readonly Extent[];
  };
  /** Calls back with one extent at the start of the range. Absent: the server reads the data to find its zeros. */
  allocation?(
    offset: number,
    length: number,
    done: (error: HoldfastError | null, extents: readonly Extent[]) => void,
  ): void;
  readonly sizeBytes: number;
  /** Whether space can be deallocated; false for a thick-provisioned disk. */
  readonly canUnmap: boolean;
  /** Reads the range, and waits as long as it takes. An error means that the range is unreadable. The caller gets
   * one reference to the bytes (`ports/buffers.ts`). */
  read(offset: number, length: number, done: ReadDone): void;
  /** Calls back with the number of bytes at the start of the range that are known, without reading them, to read as
   * zeros. Any of the others may be zeros too. */
  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void;
  /** Calls back when every in-sync replica has the bytes, durably if `fua`. The bytes must not change until then.
   * Whoever needs them for longer takes a reference. */
  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void;
  /** Makes the range read as zeros on every replica, and calls back as `write` does. Without `canUnmap` the space is
   * kept, whatever is asked for. */
  zero(offset: number, length: number, options: ZeroOptions, done: Done): void;
  /** Calls back, perhaps at once, when no change that was begun before can land after an overlapping one that is begun
   * later. */
  settled(then: () => void): void;
  /** Calls back when all writes that had called back before are durable. */
  flush(done: Done): void;
}
