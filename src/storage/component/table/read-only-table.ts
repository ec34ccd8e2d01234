// The checksum table of a closed component of format 2, for a reader that changes nothing.

import { DiskError, type Done } from '../../../ports/disk.ts';
import type { LogState } from './logged-table.ts';
import type { StoredPages } from './stored-pages.ts';
import type { Summary } from './summary.ts';
import type { ChecksumTable, PageChange, PageRead } from './table.ts';

export class ReadOnlyTable implements ChecksumTable {
  readonly summary: Summary;
  readonly hasNews = false;
  readonly #pages: StoredPages;
  readonly #changes: LogState['changes'];

  constructor(pages: StoredPages, { summary, changes }: LogState) {
    this.summary = summary;
    this.#pages = pages;
    this.#changes = changes;
  }

  /** Fails if the page cannot be proven, so that the reader knows that it cannot check these blocks. */
  read(index: number, entries: Uint32Array, done: PageRead): void {
    let failure: DiskError | null = null;
    const onDamage = (_index: number, isLost: boolean): void => {
      if (isLost) failure = new DiskError('failed', `page ${index} of the table is corrupt`);
    };
    const page = { index, entries, digest: this.summary.get(index) };
    this.#pages.read(page, this.#changes, onDamage, (error, digest) =>
      done(error ?? failure, digest, false),
    );
  }

  write(_changes: readonly PageChange[], done: Done): void {
    done(new DiskError('failed', 'the component is read-only'));
  }

  syncing(): () => void {
    return () => {};
  }

  async nextUsed(from: number, end: number): Promise<number> {
    return this.summary.next(from, end);
  }

  async close(): Promise<void> {}
}
