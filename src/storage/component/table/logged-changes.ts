// The changes that one segment of the log holds, in memory and by page. The table on the device may lack them until the
// segment's checkpoint, so they are applied to each page that is read. A segment can have a million sections, so no section
// has an object of its own.

import { applySection, linkIn, linkSection, pageOf, wordsOf } from './log-record.ts';

const pagesPerGroup = 1024;

export class LoggedChanges {
  pageCount = 0;
  /** The sections, from 1 on. Each has the place of its page's section before it; 0 if there is none. */
  #words = new Uint32Array(0);
  #used = 1;
  /** By group: the place of each page's last section. */
  readonly #last = new Map<number, Uint32Array>();

  pages(): number[] {
    const pages: number[] = [];
    for (const [group, places] of [...this.#last].sort(([a], [b]) => a - b))
      for (let at = 0; at < pagesPerGroup; at += 1)
        if (places[at] !== 0) pages.push(group * pagesPerGroup + at);
    return pages;
  }

  add(sections: Uint32Array): void {
    const end = this.#used + sections.length;
    if (end > this.#words.length) {
      const larger = new Uint32Array(Math.max(end, Math.ceil(1.25 * this.#words.length)));
      larger.set(this.#words);
      this.#words = larger;
    }
    this.#words.set(sections, this.#used);
    for (; this.#used < end; this.#used += wordsOf(this.#words, this.#used)) {
      const page = pageOf(this.#words, this.#used);
      const group = Math.floor(page / pagesPerGroup);
      const places = this.#last.getOrInsertComputed(group, newGroup);
      const before = places[page % pagesPerGroup] as number;
      if (before === 0) this.pageCount += 1;
      linkSection(this.#words, this.#used, before);
      places[page % pagesPerGroup] = this.#used;
    }
  }

  applyTo(index: number, entries: Uint32Array): void {
    const places: number[] = [];
    let place = this.#last.get(Math.floor(index / pagesPerGroup))?.[index % pagesPerGroup] ?? 0;
    for (; place !== 0; place = linkIn(this.#words, place)) places.push(place);
    for (const one of places.reverse()) applySection(this.#words, one, entries);
  }
}

const newGroup = (): Uint32Array => new Uint32Array(pagesPerGroup);
