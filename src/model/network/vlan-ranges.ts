// Sets of VLANs, written as ranges: `20` or `100-199`. VLAN 1 is the untagged network of a bridge, so no set has it.

export const vlanLimits = { first: 2, last: 4094 } as const;
const maxNamedVlans = 16;

/** Null if the text is no range of VLANs. */
export function vlanBounds(range: string): readonly [first: number, last: number] | null {
  const [, from, to = from] = /^(\d{1,4})(?:-(\d{1,4}))?$/.exec(range) ?? [];
  const [first, last] = [Number(from), Number(to)];
  const fits = first >= vlanLimits.first && first <= last && last <= vlanLimits.last;
  return fits ? [first, last] : null;
}

export function hasVlan(ranges: readonly string[], vlan: number): boolean {
  return ranges.map(vlanBounds).some((it) => it !== null && it[0] <= vlan && vlan <= it[1]);
}

/** The VLANs of `ranges` that are not in `without`, as few ranges in ascending order. */
export function vlanRanges(ranges: readonly string[], without: readonly string[] = []): string[] {
  if (ranges.length === 0) return [];
  const isIn = new Uint8Array(vlanLimits.last + 2);
  for (const [list, mark] of [[ranges, 1] as const, [without, 0] as const])
    for (const bounds of list.map(vlanBounds))
      if (bounds) isIn.fill(mark, bounds[0], bounds[1] + 1);
  const joined: string[] = [];
  for (let first = isIn.indexOf(1); first !== -1;) {
    const end = isIn.indexOf(0, first);
    joined.push(end === first + 1 ? `${first}` : `${first}-${end - 1}`);
    first = isIn.indexOf(1, end);
  }
  return joined;
}

/** Such as `VLAN 20` or `VLANs 20, 100-199`. */
export function vlansText(ranges: readonly string[]): string {
  return `VLAN${ranges.length > 1 || ranges[0]?.includes('-') ? 's' : ''} ${ranges.join(', ')}`;
}

/** The part of `first` to `last` that can be tagged, as a list of at most one range. */
export function taggableRange(first: number, last: number = first): string[] {
  const [from, to] = [Math.max(first, vlanLimits.first), Math.min(last, vlanLimits.last)];
  return from <= to ? [from === to ? `${from}` : `${from}-${to}`] : [];
}

/** The VLANs of a range that are taken to exist. A wider range allows VLANs, and does not say that they exist. */
export function namedVlans(range: string): number[] {
  const [first, last] = vlanBounds(range) ?? [1, 0];
  const length = last - first + 1;
  return length > maxNamedVlans ? [] : Array.from({ length }, (_, index) => first + index);
}
