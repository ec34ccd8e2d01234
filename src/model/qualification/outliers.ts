// Finds what is much slower than its like, and whom to blame for a set of bad links.

import { qualificationLimits } from './steps.ts';

/** The median of the others' values if this one is much worse, else null. Of two middle values the better one counts, so
 * that two slow ones among three are both named. A time must also be worse by `floorMs`; without that, the values are rates. */
export function muchBetter(
  own: number,
  others: readonly number[],
  floorMs?: number,
): number | null {
  const { slowFactor } = qualificationLimits;
  const bestFirst = others.toSorted((a, b) => (floorMs === undefined ? b - a : a - b));
  const usual = bestFirst[Math.floor((bestFirst.length - 1) / 2)];
  if (usual === undefined) return null;
  const isWorse =
    floorMs === undefined
      ? own * slowFactor < usual
      : own > usual * slowFactor && own > usual + floorMs;
  return isWorse ? usual : null;
}

/** The others of the same model, or all others if there is none. */
export function likeOf<Item>(
  own: Item,
  all: readonly Item[],
  modelOf: (item: Item) => unknown,
): Item[] {
  const others = all.filter((item) => item !== own);
  const same = others.filter((item) => modelOf(item) === modelOf(own));
  return same.length > 0 ? same : others;
}

interface Link {
  readonly from: number;
  readonly to: number;
}

const touches = (link: Link, host: number): boolean => link.from === host || link.to === host;
const hostsOf = (links: readonly Link[]): number[] =>
  [...new Set(links.flatMap(({ from, to }) => [from, to]))].sort((a, b) => a - b);

/** Groups bad links by their likely cause: the whole network, one host that has a bad link to each neighbour, or a pair. */
export function blame<Bad extends Link>(
  bad: readonly Bad[],
  all: readonly Link[],
): { hosts: number[]; links: readonly Bad[] }[] {
  const between = (links: readonly Bad[], { from, to }: Link): Bad[] =>
    links.filter((link) => touches(link, from) && touches(link, to));
  const isBad = (link: Link): boolean => between(bad, link).length > 0;
  if (bad.length > 0 && all.every(isBad)) return [{ hosts: hostsOf(all), links: bad }];
  const blamed = hostsOf(bad).filter((host) => {
    const own = all.filter((link) => touches(link, host));
    return hostsOf(own).length > 2 && own.every(isBad);
  });
  const rest = bad.filter((link) => !blamed.some((host) => touches(link, host)));
  return [
    ...blamed.map((host) => ({ hosts: [host], links: bad.filter((it) => touches(it, host)) })),
    ...rest
      .filter((link) => between(rest, link)[0] === link)
      .map((link) => ({ hosts: hostsOf([link]), links: between(rest, link) })),
  ];
}
