// Binary search in a sorted list.

/** The index of the first item that fits, or the length if none does. All items after one that fits must fit too. */
export function firstWhere<Item>(items: readonly Item[], fits: (item: Item) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (fits(items[middle] as Item)) high = middle;
    else low = middle + 1;
  }
  return low;
}
