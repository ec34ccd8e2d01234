// What the cache of checksums needs of their place on the device. Format 1 rewrites the pages of the table
// (`plain-table.ts`), and format 2 appends their changes to a log (`logged-table.ts`).

import type { DiskError, Done } from '../../../ports/disk.ts';
import type { Summary } from './summary.ts';

export interface PageChange {
  readonly index: number;
  readonly entries: Uint32Array;
  readonly digest: number;
  /** One bit for each entry that has changed. */
  readonly changed: Uint32Array;
}

/** `isRebuilt`: the stored page is damaged, so all of the entries are to be written. */
export type PageRead = (error: DiskError | null, digest: number, isRebuilt: boolean) => void;

export interface ChecksumTable {
  /** The digests as they were last read or written. */
  readonly summary: Summary;
  /** Whether `write` has something to store even without changes. */
  readonly hasNews: boolean;
  /** Fills `entries`. `UnreadableError`: nothing is known of them. */
  read(index: number, entries: Uint32Array, done: PageRead): void;
  /** One call at a time. It copies what it needs at once. A sync has to follow. */
  write(changes: readonly PageChange[], done: Done): void;
  /** Call this when a sync begins; the returned function if it has succeeded. */
  syncing(): () => void;
  /** The first page from `from` on that may not be blank. It need not look beyond `end`. */
  nextUsed(from: number, end: number): Promise<number>;
  /** Resolves when nothing is in flight. */
  close(): Promise<void>;
}
