// A set of the clusters of a disk, one bit each: 2 MiB per TiB.

import { clusterBytes } from '../../ports/capture/copy-before-write.ts';

export class ClusterSet {
  readonly #bits: Uint8Array;

  constructor(sizeBytes: number) {
    this.#bits = new Uint8Array(Math.ceil(sizeBytes / clusterBytes / 8));
  }

  /** Adds each cluster that the range touches. */
  add(offset: number, length: number): void {
    for (let at = Math.floor(offset / clusterBytes); at * clusterBytes < offset + length; at++) {
      this.#bits[at >> 3] = (this.#bits[at >> 3] ?? 0) | (1 << (at & 7));
    }
  }

  /** The clusters from `offset` on that are all in the set, or all not; at most `length` bytes. */
  runAt(offset: number, length: number): { length: number; isSet: boolean } {
    let at = Math.floor(offset / clusterBytes);
    const isSet = this.#has(at);
    while (at * clusterBytes < offset + length && this.#has(at) === isSet) at++;
    return { length: Math.min(length, at * clusterBytes - offset), isSet };
  }

  includes(other: ClusterSet): boolean {
    return other.#bits.every((byte, index) => (byte & ~(this.#bits[index] ?? 0)) === 0);
  }

  #has(cluster: number): boolean {
    return ((this.#bits[cluster >> 3] ?? 0) & (1 << (cluster & 7))) !== 0;
  }
}
