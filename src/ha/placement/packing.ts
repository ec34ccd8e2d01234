// Bin packing for the planner: an arrangement of items in bins which proves that they all fit. An item that fits
// nowhere gets its space by moving others out of one bin, or else by a backtracking search that begins with best fit
// decreasing. The problem is NP-hard, so both have a budget, counted in bins examined. When it is spent, the answer
// "does not fit" may be wrong; the arrangement is always valid. Rivals never share a bin, and the huge pages and devices of a
// bin are further limits (`claims.ts`).

import type { Room } from '../../model/ha/footprint.ts';
import { sum } from '../../model/primitives/totals.ts';
import { type Claim, Claims, compete, hasClaims } from './claims.ts';
import type { Cover } from './label-counts.ts';

export interface Item extends Claim {
  /** The indexes of the bins that may hold it. */
  readonly bins: readonly number[];
}

/** One search can place 500 items in 64 bins, and all of them together exhaust 6 items in 4 bins. */
const budgets = { eviction: 500_000, oneSearch: 50_000, allSearches: 200_000 } as const;
/** Bounds the depth of the recursion. */
const maxSearchedItems = 1000;

export class Packing {
  /** By bin: its size less the pinned items. */
  readonly #sizes: number[];
  /** By bin: its size less all items. */
  readonly #free: number[];
  /** The items that may still be moved, by bin and with their bins. */
  readonly #contents: Set<Item>[];
  readonly #binOf = new Map<Item, number>();
  /** The claims of all items, and of the pinned ones. */
  readonly #claims: Claims;
  readonly #pinned: Claims;
  #evictionSteps: number = budgets.eviction;
  #searchSteps: number = budgets.allSearches;

  constructor(rooms: readonly Room[], cover: Cover<number>) {
    this.#sizes = rooms.map(({ freeMemoryBytes }) => Math.max(0, freeMemoryBytes));
    this.#free = [...this.#sizes];
    this.#claims = Claims.on(rooms, cover);
    this.#pinned = this.#claims.remainder();
    this.#contents = rooms.map(() => new Set());
  }

  renewBudget(): void {
    this.#evictionSteps = budgets.eviction;
    this.#searchSteps = budgets.allSearches;
  }

  /** Adds the item if it fits together with all that were added before. */
  add(item: Item): boolean {
    let bin = this.#tightest(item, null);
    if (bin === undefined) {
      const possible = item.bins.filter(
        (one) => (this.#sizes[one] as number) >= item.bytes && !this.#pinned.excludes(item, one),
      );
      if (possible.length === 0 || sum(this.#free) < item.bytes) return false;
      if (this.#claims.isSaturated(item)) return false;
      bin = possible.find((one) => this.#evict(one, item));
    }
    if (bin === undefined) return this.#repack(item, this.#sizes);
    this.#put(item, bin);
    return true;
  }

  /** The present bin of an item that was added, and is not pinned. */
  binOf(item: Item): number {
    return this.#binOf.get(item) as number;
  }

  /** Fixes an added item in this bin, if all others still fit then. It always succeeds for the item's present bin. */
  pin(item: Item, bin: number): boolean {
    const left = (this.#sizes[bin] as number) - item.bytes;
    if (left < 0 || this.#pinned.excludes(item, bin)) return false;
    const from = this.#take(item);
    this.#pinned.count(item, bin, 1);
    if (!this.#evict(bin, item) && !this.#repack(null, this.#sizes.with(bin, left))) {
      this.#pinned.count(item, bin, -1);
      this.#put(item, from);
      return false;
    }
    this.#claims.count(item, bin, 1);
    this.#sizes[bin] = left;
    this.#free[bin] = (this.#free[bin] as number) - item.bytes;
    return true;
  }

  #put(item: Item, bin: number): void {
    this.#binOf.set(item, bin);
    this.#contents[bin]?.add(item);
    this.#claims.count(item, bin, 1);
    this.#free[bin] = (this.#free[bin] as number) - item.bytes;
  }

  /** Returns the bin that the item was in. */
  #take(item: Item): number {
    const bin = this.#binOf.get(item) as number;
    this.#binOf.delete(item);
    this.#contents[bin]?.delete(item);
    this.#claims.count(item, bin, -1);
    this.#free[bin] = (this.#free[bin] as number) + item.bytes;
    return bin;
  }

  #move(item: Item, bin: number): void {
    this.#take(item);
    this.#put(item, bin);
  }

  /** The bin with the least free space that is enough for the item, and that does not exclude it. */
  #tightest(item: Item, except: number | null): number | undefined {
    const { bytes, bins } = item;
    let best: number | undefined;
    let least = Number.POSITIVE_INFINITY;
    for (const bin of bins) {
      const free = this.#free[bin] as number;
      if (bin === except || free < bytes || free >= least) continue;
      if (this.#claims.excludes(item, bin)) continue;
      best = bin;
      least = free;
    }
    return best;
  }

  /** Makes space for an item by moving others out of the bin. If that fails, nothing has moved. */
  #evict(bin: number, wanted: Item): boolean {
    const hasSpace = (): boolean => (this.#free[bin] as number) >= wanted.bytes;
    const isEnough = (): boolean => hasSpace() && !this.#claims.excludes(wanted, bin);
    if (this.#evictionSteps <= 0) return isEnough();
    let largestGap = 0;
    for (const free of this.#free) largestGap = Math.max(largestGap, free);
    const moved: Item[] = [];
    for (const item of this.#contents[bin] ?? []) {
      if (isEnough() || this.#evictionSteps <= 0) break;
      if (hasSpace() && !compete(wanted, item)) continue;
      this.#evictionSteps -= item.bins.length;
      const other = item.bytes > largestGap ? undefined : this.#tightest(item, bin);
      if (other === undefined) continue;
      this.#move(item, other);
      moved.push(item);
    }
    if (isEnough()) return true;
    for (const item of moved) this.#move(item, bin);
    return false;
  }

  /** Arranges all movable items and `extra` from scratch in bins of these sizes. If that fails, nothing has moved. */
  #repack(extra: Item | null, sizes: readonly number[]): boolean {
    if (this.#searchSteps <= 0 || this.#binOf.size > maxSearchedItems) return false;
    const items = [...this.#binOf.keys(), ...(extra === null ? [] : [extra])];
    const { bins, steps } = search(items, sizes, this.#pinned);
    this.#searchSteps -= items.length + steps;
    for (const [item, bin] of bins ?? []) {
      if (item === extra) this.#put(item, bin);
      else this.#move(item, bin);
    }
    return bins !== null;
  }
}

/** Depth-first search: the items with devices first, then those with the fewest bins, then the largest, each in the
 * tightest bin first. */
function search(
  unordered: readonly Item[],
  sizes: readonly number[],
  pinned: Claims,
): { readonly bins: ReadonlyMap<Item, number> | null; readonly steps: number } {
  const items = unordered.toSorted(
    (a, b) =>
      Number(a.devices === undefined) - Number(b.devices === undefined) ||
      a.bins.length - b.bins.length ||
      b.hugeBytes - a.hugeBytes ||
      b.bytes - a.bytes,
  );
  const smallest = Math.min(...items.map(({ bytes }) => bytes));
  const free = [...sizes];
  const freeOf = (bin: number): number => free[bin] as number;
  const bins = new Map<Item, number>();
  const placed = pinned.remainder();
  const lastClaiming = items.findLastIndex(hasClaims);
  let steps = 0;

  function placeFrom(index: number, remaining: number): boolean {
    const item = items[index];
    if (item === undefined) return true;
    steps += free.length;
    let usable = 0;
    for (const space of free) if (space >= smallest) usable += space;
    if (usable < remaining) return false;
    // If this item may go anywhere, so may all later ones. If they have no claims either, bins with the same free space
    // are interchangeable.
    const isUnrestricted = item.bins.length === free.length && index > lastClaiming;
    const options = item.bins.filter(
      (bin) =>
        freeOf(bin) >= item.bytes && !pinned.excludes(item, bin) && !placed.excludes(item, bin),
    );
    let tried = -1;
    for (const bin of options.sort((a, b) => freeOf(a) - freeOf(b))) {
      if (steps > budgets.oneSearch) return false;
      const before = freeOf(bin);
      if (isUnrestricted && before === tried) continue;
      tried = before;
      free[bin] = before - item.bytes;
      bins.set(item, bin);
      placed.count(item, bin, 1);
      if (placeFrom(index + 1, remaining - item.bytes)) return true;
      placed.count(item, bin, -1);
      free[bin] = before;
    }
    return false;
  }

  const isPacked = placeFrom(0, sum(items.map(({ bytes }) => bytes)));
  return { bins: isPacked ? bins : null, steps };
}
