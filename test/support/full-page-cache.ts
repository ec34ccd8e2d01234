// Fills the cache of checksum pages, so that tests can exercise eviction.

import type { PageCache } from '../../src/storage/component/checksum-cache.ts';

/** Crowds the cache, as on a host with more than 128 GiB of data whose scrub goes round: no page stays that can go. */
export function crowd(cache: PageCache): void {
  for (let index = 0; index < 32_768; index += 1) {
    cache.add({
      home: new Map(),
      index,
      entries: new Uint32Array(0),
      isRead: true,
      isDirty: false,
      isUnsynced: false,
      wasUsed: true,
      users: 1,
      waiting: [],
      previous: null,
      next: null,
    });
  }
  cache.trim();
}
