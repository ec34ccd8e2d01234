// Natural order, in which lists are shown: numbers count by value (`web2` before `web10`), and case only breaks ties.

export function compareNames(a: string, b: string): number {
  return compareTexts(sortKey(a), sortKey(b)) || compareTexts(a, b);
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return compareNames(a.name, b.name);
}

/** A text whose code units sort as `compareNames` does. */
export function nameKey(name: string): string {
  return `${sortKey(name)}\0${name}`;
}

/** Like sorting `byName`, and many times faster for a long list. */
export function sortedByName<Item extends { readonly name: string }>(
  items: readonly Item[],
): Item[] {
  return items
    .map((item) => ({ item, key: nameKey(item.name) }))
    .sort((a, b) => compareTexts(a.key, b.key))
    .map(({ item }) => item);
}

/** A number sorts by its length first. Names are too short for a length of three digits. */
function sortKey(name: string): string {
  return name
    .toLowerCase()
    .replace(
      /0*(\d+)/g,
      (_, digits: string) => `${String(digits.length).padStart(2, '0')}${digits}`,
    );
}

/** By UTF-16 code unit, which is the same on every host. */
export function compareTexts(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
