// The summary of a checksum table: the digest of each of its pages, and the digest of all those, the root. It takes 1 MiB
// for each TiB that holds data. In format 2 it is stored in the `.head` file, in pages of its own.

import { limits } from '../../../model/limits.ts';
import type { DiskFile } from '../../../ports/disk.ts';
import { readFrom } from '../../../ports/disk-calls.ts';
import { bytesOf, digestOf, entriesPerPage, updated } from '../../block/entries.ts';
import { isAllZero } from '../../block/zero-runs.ts';
import { summaryBytes, summaryOffset } from '../layout.ts';

const { blockBytes } = limits;
/** A read of this size skips a hole. */
export const summaryBytesPerRead = 1024 * 1024;

export interface SummaryPage {
  readonly number: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export class Summary {
  root = 0;
  /** By their numbers. One that is absent has only zeros. */
  readonly #pages = new Map<number, Uint32Array>();
  readonly #changed = new Set<number>();

  static async read(head: DiskFile, sizeBytes: number): Promise<Summary> {
    const summary = new Summary();
    const end = summaryBytes(sizeBytes);
    const buffer = new Uint8Array(Math.min(summaryBytesPerRead, end));
    // Backwards, because a hole that Linux has read ahead passes for data.
    for (let piece = Math.ceil(end / summaryBytesPerRead) - 1; piece >= 0; piece -= 1) {
      const from = piece * summaryBytesPerRead;
      const bytes = buffer.subarray(0, end - from);
      await readFrom(head, summaryOffset + from, bytes);
      if (isAllZero(bytes, 0, bytes.length)) continue;
      for (let at = 0; at < bytes.length; at += blockBytes) {
        if (isAllZero(bytes, at, blockBytes)) continue;
        const number = (from + at) / blockBytes;
        const digests = new Uint32Array(bytes.buffer.slice(at, at + blockBytes));
        summary.#pages.set(number, digests);
        summary.root = (summary.root + digestOf(digests, number * entriesPerPage)) >>> 0;
      }
    }
    return summary;
  }

  /** `index` names a page of the table, here and below. */
  get(index: number): number {
    return this.#pages.get(Math.floor(index / entriesPerPage))?.[index % entriesPerPage] ?? 0;
  }

  set(index: number, digest: number): void {
    const before = this.get(index);
    if (before === digest) return;
    const number = Math.floor(index / entriesPerPage);
    const digests = this.#pages.get(number) ?? new Uint32Array(entriesPerPage);
    digests[index % entriesPerPage] = digest;
    this.#pages.set(number, digests);
    this.#changed.add(number);
    this.root = updated(this.root, index, before, digest);
  }

  /** The first page from `from` on that is not blank; `end` if there is none before that. */
  next(from: number, end: number): number {
    for (let index = from; index < end;) {
      const digests = this.#pages.get(Math.floor(index / entriesPerPage));
      if (digests === undefined) index += entriesPerPage - (index % entriesPerPage);
      else if (digests[index % entriesPerPage] === 0) index += 1;
      else return index;
    }
    return end;
  }

  slice(first: number, count: number): Uint32Array {
    const digests = new Uint32Array(count);
    const end = first + count;
    for (let index = this.next(first, end); index < end; index = this.next(index + 1, end))
      digests[index - first] = this.get(index);
    return digests;
  }

  /** Copies of the pages that have changed since the last call. */
  takeChanged(): SummaryPage[] {
    const numbers = [...this.#changed];
    this.#changed.clear();
    return this.#copiesOf(numbers);
  }

  /** Copies of the pages that may not be blank. */
  usedPages(): SummaryPage[] {
    return this.#copiesOf([...this.#pages.keys()]);
  }

  #copiesOf(numbers: readonly number[]): SummaryPage[] {
    return numbers.map((number) => ({
      number,
      offset: summaryOffset + number * blockBytes,
      bytes: bytesOf((this.#pages.get(number) as Uint32Array).slice()),
    }));
  }

  /** These pages could not be stored. */
  giveBack(pages: readonly SummaryPage[]): void {
    for (const { number } of pages) this.#changed.add(number);
  }
}
