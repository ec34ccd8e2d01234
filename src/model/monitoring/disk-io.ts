// Counters of the reads and writes that have succeeded since a disk was exported on this host, or since its guest's process
// has opened it.

export interface IoCounters {
  reads: number;
  readBytes: number;
  writes: number;
  writtenBytes: number;
}

export const requestKinds = ['read', 'write', 'flush'] as const;
export type RequestKind = (typeof requestKinds)[number];

/** A guest's completed requests, and the sum of the times from their arrival in its process to their completion. */
export type DiskWaits = Readonly<
  Record<RequestKind, { readonly requests: number; readonly totalMs: number }>
>;

export interface DiskIo extends Readonly<IoCounters> {
  readonly disk: string;
  /** Only a guest's process measures these. */
  readonly waits?: DiskWaits;
}
