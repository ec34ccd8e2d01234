// The write-intent bitmap as it is stored: one bit per region, written in pages. That of a large disk is megabytes, too
// much to write for one more bit. A page stands for 32 GiB of data.

import type { RegionSet } from '../../block/region-set.ts';
import type { PageWrite } from './page-writer.ts';

const pageBytes = 4096;
const regionsPerPage = 8 * pageBytes;

export class BitmapPages {
  readonly #fileOffset: number;
  readonly #lengthBytes: number;
  /** Bits that are known to be set durably. At first none is: what was read may have been written but not synced. */
  readonly #durable: Int32Array;
  /** Pages that may differ from those in the file. */
  readonly #changed = new Set<number>();

  constructor(fileOffset: number, lengthBytes: number) {
    this.#fileOffset = fileOffset;
    this.#lengthBytes = lengthBytes;
    this.#durable = new Int32Array(Math.ceil(lengthBytes / 4));
  }

  isDurable(region: number): boolean {
    // The words are little-endian, like the processors that Holdfast runs on.
    return ((this.#durable[region >>> 5] as number) & (1 << (region & 31))) !== 0;
  }

  change(region: number): void {
    this.#changed.add(Math.floor(region / regionsPerPage));
  }

  changeAll(regions: RegionSet): void {
    for (const page of regions.pages(regionsPerPage)) this.#changed.add(page);
  }

  /** Returns the changed pages, with the bits of both sets. */
  takeWrites(marked: RegionSet, held: RegionSet): PageWrite[] {
    const pages = [...this.#changed];
    this.#changed.clear();
    return pages.map((page) => {
      const from = page * pageBytes;
      const length = Math.min(pageBytes, this.#lengthBytes - from);
      const words = new Int32Array(Math.ceil(length / 4));
      const bytes = new Uint8Array(words.buffer, 0, length);
      bytes.set(marked.bytes.subarray(from, from + length));
      const more = held.bytes.subarray(from, from + length);
      for (let at = 0; at < more.length; at += 1)
        bytes[at] = (bytes[at] as number) | (more[at] as number);
      const durable = this.#durable.subarray(from / 4, from / 4 + words.length);
      // A cleared bit may reach the device at any moment from now on.
      for (let at = 0; at < words.length; at += 1)
        durable[at] = (durable[at] as number) & (words[at] as number);
      return {
        offset: this.#fileOffset + from,
        bytes,
        landed: (error) => {
          if (error === null) durable.set(words);
          else this.#changed.add(page);
        },
      };
    });
  }
}
