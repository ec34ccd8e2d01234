// The cache of checksum pages, which all components of a thread share. It evicts by the clock algorithm. A page that
// must stay leaves the clock until it is offered again, so a miss costs the same however many pages are dirty.

import { LinkedList, type ListNode } from '../../model/primitives/linked-list.ts';
import type { Done } from '../../ports/disk.ts';

export interface Page extends ListNode {
  /** The pages of its component. */
  readonly home: Map<number, Page>;
  readonly index: number;
  /** In the byte order of the machine: the file never leaves it. */
  readonly entries: Uint32Array;
  isRead: boolean;
  digest: number;
  /** One bit for each entry that has changed since the page was last written out. Null: none has. */
  changed: Uint32Array | null;
  /** Written out, but not known to be durable. */
  isUnsynced: boolean;
  wasUsed: boolean;
  users: number;
  waiting: Done[];
}

export class PageCache {
  readonly #maxPages: number;
  readonly #clock = new LinkedList<Page>();
  #size = 0;

  /** By default the pages take 128 MiB, and cover 128 GiB of data. */
  constructor(maxPages = 32_768) {
    this.#maxPages = maxPages;
  }

  get isOverfull(): boolean {
    return this.#size > this.#maxPages;
  }

  add(page: Page): void {
    page.home.set(page.index, page);
    this.#size += 1;
  }

  delete(page: Page): void {
    if (!isCached(page)) return;
    page.home.delete(page.index);
    this.#clock.remove(page);
    this.#size -= 1;
  }

  /** Call this when a reason for the page to stay has ended. */
  offer(page: Page): void {
    if (isCached(page) && !mustStay(page) && !this.#clock.has(page)) this.#clock.add(page);
  }

  /** If there are too many pages, drops those that were not used since `trim` last passed them. */
  trim(): void {
    for (let page = this.#clock.first; page !== null && this.isOverfull; page = this.#clock.first) {
      this.#clock.remove(page);
      if (mustStay(page)) continue;
      if (page.wasUsed) this.#clock.add(page);
      else this.delete(page);
      page.wasUsed = false;
    }
  }
}

function isCached(page: Page): boolean {
  return page.home.get(page.index) === page;
}

/** Somebody needs the page, or the file does not hold it for certain. */
function mustStay(page: Page): boolean {
  return page.users > 0 || page.changed !== null || page.isUnsynced || !page.isRead;
}
