// Counters of the reads and writes that have succeeded since a disk was exported on this host, or since its guest's process
// has opened it.

export interface IoCounters {
  reads: number;
  readBytes: number;
  writes: number;
  writtenBytes: number;
}

export interface DiskIo extends Readonly<IoCounters> {
  readonly disk: string;
}
