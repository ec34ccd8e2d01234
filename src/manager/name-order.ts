// Natural order, in which lists are shown: numbers count by value (`web2` before `web10`), and case only breaks ties.

export function compareNames(a: string, b: string): number {
  return compare(sortKey(a), sortKey(b)) || compare(a, b);
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return compareNames(a.name, b.name);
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

function compare(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}
