// Values in the syntax of nft(8). Each is parsed and written anew, so no stored text reaches a script as it is.
//
// A list never becomes a set such as `{ 22, 80 }`: the kernel searches all sets of a table for each new one, so the time to
// load would grow with the square of their number. It is matched as its whole span less its gaps.

import {
  type AddressRange,
  addressText,
  parseRange,
} from '../../../model/network/address-range.ts';

/** The words for the two IP versions. */
export const families = [
  { version: 4, header: 'ip', type: 'ipv4_addr' },
  { version: 6, header: 'ip6', type: 'ipv6_addr' },
] as const;
export type Family = (typeof families)[number];

export function checked(text: string, pattern: RegExp): string {
  if (!pattern.test(text))
    throw new Error(`its rules have the invalid value ${JSON.stringify(text)}`);
  return text;
}

export const macPattern = /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/;

export type Span = Pick<AddressRange, 'first' | 'last'>;

/** A field has one of a list's values if it passes all comparisons of one alternative. Each alternative needs a rule. */
export type Alternatives = readonly (readonly string[])[];

/** A rule of the kernel has room for about 60 comparisons, and may match two lists. */
const spansPerRule = 22;

/** In ascending order, and with a gap between any two. */
function merged(spans: readonly Span[]): Span[] {
  const kept: { first: bigint; last: bigint }[] = [];
  for (const { first, last } of spans.toSorted((a, b) => Number(a.first - b.first))) {
    const before = kept.at(-1);
    if (before === undefined || first > before.last + 1n) kept.push({ first, last });
    else if (last > before.last) before.last = last;
  }
  return kept;
}

function anyOf(spans: readonly Span[], spell: (value: bigint) => string): Alternatives {
  const text = (first: bigint, last: bigint): string =>
    first === last ? spell(first) : `${spell(first)}-${spell(last)}`;
  const alternatives: string[][] = [];
  for (const rest = merged(spans); rest.length > 0;) {
    const [head, ...tail] = rest.splice(0, spansPerRule) as [Span, ...Span[]];
    const gaps = tail.map(
      ({ first }, at) => `!= ${text((tail[at - 1] ?? head).last + 1n, first - 1n)}`,
    );
    alternatives.push([text(head.first, (tail.at(-1) ?? head).last), ...gaps]);
  }
  return alternatives;
}

/** The match of each alternative on a field such as `ip saddr`. */
export function matching(field: string, alternatives: Alternatives): string[] {
  return alternatives.map((comparisons) => comparisons.map((one) => `${field} ${one}`).join(' '));
}

/** Those of one IP version. */
export function rangesOf(texts: readonly string[], { version }: Family): Span[] {
  const ranges = texts.map((text) => {
    const range = parseRange(text);
    if (range === null)
      throw new Error(`its rules have the invalid address ${JSON.stringify(text)}`);
    return range;
  });
  return merged(ranges.filter((range) => range.version === version));
}

export function anyAddress(ranges: readonly Span[], family: Family): Alternatives {
  return anyOf(ranges, (value) => addressText(value, family.version));
}

/** Of ports or protocols, such as `22` or `8000-8099`. */
export function anyNumber(texts: readonly string[]): Alternatives {
  const spans = texts.map((text): Span => {
    const [first = '', last = first] = checked(text, /^\d{1,5}(-\d{1,5})?$/).split('-');
    return { first: BigInt(first), last: BigInt(last) };
  });
  return anyOf(spans, String);
}
