// Temporary files for the data that a guest overwrites while a capture of it is open.

/** Sparse, and without a name: it is gone when it is closed or the daemon ends. */
export interface ScratchFile {
  /** Rejects with `disk-full` well before the file system is full, which the store may need. */
  write(offset: number, bytes: Uint8Array): Promise<void>;
  /** What was never written reads as zeros. */
  read(offset: number, target: Uint8Array): Promise<void>;
  /** Never rejects. */
  close(): Promise<void>;
}

export interface ScratchFiles {
  create(): Promise<ScratchFile>;
}
