// The port for measuring the whole machine, and for keeping its load and that of its guests.

import type { HistoryFiles } from '../history-files.ts';

/** All but the memory count up from some start. Null: not measured. */
export interface LoadCounters {
  /** Busy time, averaged over the CPUs. */
  readonly cpuMs: number | null;
  readonly readBytes: number | null;
  readonly writtenBytes: number | null;
  readonly receivedBytes: number | null;
  readonly transmittedBytes: number | null;
  readonly memory: { readonly totalBytes: number; readonly availableBytes: number } | null;
}

export interface LoadPort {
  readonly counters: () => Promise<LoadCounters>;
  /** A folder of its own. */
  readonly files: HistoryFiles;
}
