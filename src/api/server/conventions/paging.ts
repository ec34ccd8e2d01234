// Keyset pagination. A cursor is the sort key of the last item of a page, so it holds no state, works on any host, and
// neither skips nor repeats an item when others are added or removed.

import { HoldfastError } from '../../../model/errors.ts';

export interface PageQuery {
  readonly limit?: string;
  readonly cursor?: string;
}

export interface Page<Item> {
  readonly items: Item[];
  readonly next: string | null;
}

/** `keyOf` must be unique. Items are in the order of their keys' code units. */
export function pageOf<Item>(
  all: Iterable<Item>,
  keyOf: (item: Item) => string,
  { limit, cursor }: PageQuery,
): Page<Item> {
  const after = cursor === undefined ? null : keyIn(cursor);
  const rest = Array.from(all, (item) => ({ key: keyOf(item), item }))
    .filter(({ key }) => after === null || key > after)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const page = limit === undefined ? rest : rest.slice(0, Number(limit));
  const last = page.length < rest.length ? page.at(-1) : undefined;
  return {
    items: page.map(({ item }) => item),
    next: last === undefined ? null : Buffer.from(`k${last.key}`).toString('base64url'),
  };
}

/** A part of a key that sorts as the time does. */
export function timeKey(ms: number, order: 'asc' | 'desc'): string {
  const whole = Math.max(0, Math.floor(ms));
  return String(order === 'asc' ? whole : 1e15 - 1 - whole).padStart(15, '0');
}

function keyIn(cursor: string): string {
  const text = Buffer.from(cursor, 'base64url').toString();
  if (text.startsWith('k') && Buffer.from(text).toString('base64url') === cursor) {
    return text.slice(1);
  }
  throw new HoldfastError('bad-request', '`cursor` is not the cursor of a page');
}
