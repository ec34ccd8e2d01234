// The write-intent bitmap as it is stored: one bit per region, written in pages. That of a large disk is megabytes, too
// much to write for one more bit. A page stands for about 32 GiB of data.

import type { RegionSet } from '../../block/region-set.ts';
import type { BitmapFormat, StoredBitmap } from './bitmap-format.ts';
import type { PageWrite } from './page-writer.ts';

export class BitmapPages {
  /** The sum of the pages' durable sequence numbers. A bitmap that has lost a write has a lower one. */
  sequence: number;
  readonly #format: BitmapFormat;
  readonly #sequences: number[];
  readonly #lengthBytes: number;
  /** Bits that are known to be set durably. At first none is: what was read may have been written but not synced. */
  readonly #durable: Int32Array;
  /** Pages that may differ from those in the file. */
  readonly #changed = new Set<number>();

  constructor(format: BitmapFormat, { bits, sequences }: StoredBitmap) {
    this.#format = format;
    this.#sequences = sequences;
    this.sequence = sequences.reduce((sum, one) => sum + one, 0);
    this.#lengthBytes = bits.length;
    this.#durable = new Int32Array(Math.ceil(bits.length / 4));
  }

  isDurable(region: number): boolean {
    // The words are little-endian, like the processors that Holdfast runs on.
    return ((this.#durable[region >>> 5] as number) & (1 << (region & 31))) !== 0;
  }

  change(region: number): void {
    this.#changed.add(Math.floor(region / (8 * this.#format.pageBytes)));
  }

  changeAll(regions: RegionSet): void {
    for (const page of regions.pages(8 * this.#format.pageBytes)) this.#changed.add(page);
  }

  /** Returns the changed pages, with the bits of all sets. */
  takeWrites(marked: RegionSet, others: readonly RegionSet[]): PageWrite[] {
    const { pageBytes } = this.#format;
    const pages = [...this.#changed];
    this.#changed.clear();
    return pages.map((page) => {
      const from = page * pageBytes;
      const length = Math.min(pageBytes, this.#lengthBytes - from);
      const words = new Int32Array(Math.ceil(length / 4));
      const bytes = new Uint8Array(words.buffer, 0, length);
      for (const regions of [marked, ...others]) regions.addTo(bytes, from);
      const durable = this.#durable.subarray(from / 4, from / 4 + words.length);
      // A cleared bit may reach the device at any moment from now on.
      for (let at = 0; at < words.length; at += 1)
        durable[at] = (durable[at] as number) & (words[at] as number);
      const sequence = (this.#sequences[page] as number) + 1;
      return {
        ...this.#format.encode(page, sequence, bytes),
        landed: (error) => {
          if (error !== null) return void this.#changed.add(page);
          durable.set(words);
          this.#sequences[page] = sequence;
          this.sequence += 1;
        },
      };
    });
  }
}
