// The changes that one segment of the log holds, in memory and by page. The table on the device may lack them until the
// segment's checkpoint, so they are applied to each page that is read.

import { applySection, pageOf, wordsOf } from './log-record.ts';

export class LoggedChanges {
  #words = new Uint32Array(0);
  #used = 0;
  /** By page: where its sections begin, in their order. */
  readonly #places = new Map<number, number[]>();

  get pageCount(): number {
    return this.#places.size;
  }

  pages(): number[] {
    return [...this.#places.keys()].sort((a, b) => a - b);
  }

  add(sections: Uint32Array): void {
    const end = this.#used + sections.length;
    if (end > this.#words.length) {
      const larger = new Uint32Array(Math.max(end, 2 * this.#words.length));
      larger.set(this.#words);
      this.#words = larger;
    }
    this.#words.set(sections, this.#used);
    for (; this.#used < end; this.#used += wordsOf(this.#words, this.#used)) {
      const page = pageOf(this.#words, this.#used);
      this.#places.getOrInsert(page, []).push(this.#used);
    }
  }

  applyTo(index: number, entries: Uint32Array): void {
    for (const place of this.#places.get(index) ?? []) applySection(this.#words, place, entries);
  }
}
