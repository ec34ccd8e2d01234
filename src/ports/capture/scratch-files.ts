// Temporary files for the data that a guest overwrites while a capture of it is open.

import type { HoldfastError } from '../../model/errors.ts';

/** What operations have reserved, by the name of the device. */
export type ReservedBytes = Readonly<Record<string, number>>;

/** The clusters of one disk, without a name: they are gone when it is closed or the daemon ends. */
export interface ScratchFile {
  /** Takes one cluster, once. Rejects with `disk-full` well before the file systems are full, which the store may need. */
  write(offset: number, cluster: Uint8Array): Promise<void>;
  /** Returns the cluster that was written at this offset. Rejects if it is damaged or discarded. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Frees the cluster at this offset. */
  discard(offset: number): void;
  /** Never rejects. */
  close(): Promise<void>;
}

export interface ScratchFiles {
  /** `devices` are the names of those that it may use. `onShortage`: the store needs the space that the file has taken. */
  create(devices: readonly string[], onShortage: (error: HoldfastError) => void): ScratchFile;
  /** From now on all files leave this space free, too. */
  setReserved(reserved: ReservedBytes): void;
}
