// A set of the clusters of a disk, one bit each. Only the pages of the bitmap that have a cluster exist.

import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { ClusterPages } from '../../storage/api/transfers.ts';

const clustersPerPage = 32_768;

export class ClusterSet {
  #pages: (Int32Array | undefined)[];

  constructor(sizeBytes: number) {
    this.#pages = Array.from({ length: Math.ceil(sizeBytes / clusterBytes / clustersPerPage) });
  }

  static of(pages: ClusterPages): ClusterSet {
    const set = new ClusterSet(0);
    set.#pages = [...pages];
    return set;
  }

  /** For another thread. */
  get pages(): ClusterPages {
    return this.#pages;
  }

  /** Whether the set has the cluster at this offset. */
  has(offset: number): boolean {
    return this.#has(Math.floor(offset / clusterBytes));
  }

  /** Where the clusters of the set begin that the range touches. */
  offsetsIn(start: number, end: number): number[] {
    const offsets: number[] = [];
    for (let at = start - (start % clusterBytes); start < end && at < end;) {
      const run = this.runAt(at, end - at);
      if (run.isSet) for (let it = at; it < at + run.length; it += clusterBytes) offsets.push(it);
      at += run.length;
    }
    return offsets;
  }

  /** Adds each cluster that the range touches. */
  add(offset: number, length: number): void {
    const end = Math.ceil((offset + length) / clusterBytes);
    for (let at = Math.floor(offset / clusterBytes); at < end;) {
      const page = (this.#pages[Math.floor(at / clustersPerPage)] ??= new Int32Array(
        clustersPerPage / 32,
      ));
      const count = Math.min(32 - (at & 31), end - at);
      const word = (at % clustersPerPage) >> 5;
      page[word] = (page[word] ?? 0) | ((-1 >>> (32 - count)) << (at & 31));
      at += count;
    }
  }

  /** Removes the cluster at this offset. */
  delete(offset: number): void {
    const at = Math.floor(offset / clusterBytes);
    const page = this.#pages[Math.floor(at / clustersPerPage)];
    const word = (at % clustersPerPage) >> 5;
    if (page !== undefined) page[word] = (page[word] ?? 0) & ~(1 << (at & 31));
  }

  /** The clusters from `offset` on that are all in the set, or all not; at most `length` bytes. */
  runAt(offset: number, length: number): { length: number; isSet: boolean } {
    let at = Math.floor(offset / clusterBytes);
    const isSet = this.#has(at);
    while (at * clusterBytes < offset + length && this.#has(at) === isSet) {
      const word = this.#wordOf(at);
      if (word === undefined) at += clustersPerPage - (at % clustersPerPage);
      else at += word === 0 || word === -1 ? 32 - (at & 31) : 1;
    }
    return { length: Math.min(length, at * clusterBytes - offset), isSet };
  }

  includes(other: ClusterSet): boolean {
    return other.#pages.every((page, number) => {
      const own = this.#pages[number];
      return page?.every((word, index) => (word & ~(own?.[index] ?? 0)) === 0) ?? true;
    });
  }

  #wordOf(cluster: number): number | undefined {
    return this.#pages[Math.floor(cluster / clustersPerPage)]?.[(cluster % clustersPerPage) >> 5];
  }

  #has(cluster: number): boolean {
    return ((this.#wordOf(cluster) ?? 0) & (1 << (cluster & 31))) !== 0;
  }
}
