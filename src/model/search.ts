// Finds VMs, hosts and pages by what a user types. The API and the web UI's search share these rules.

import { isWithin, parseRange } from './network/address-range.ts';
import { addressesOf } from './vm/vm-words.ts';

/** `name` also stands for tags and titles. */
export type TermKind = 'name' | 'id' | 'ip' | 'mac';

/** One text by which a thing can be found. */
export interface Term {
  readonly kind: TermKind;
  readonly text: string;
  /** `text` as it is compared. */
  readonly key: string;
}

const withoutSeparators = (mac: string): string => mac.replace(/[:.-]/g, '');

export function term(kind: TermKind, text: string): Term {
  const key = text.toLowerCase();
  return { kind, text, key: kind === 'mac' ? withoutSeparators(key) : key };
}

interface SearchedVm {
  readonly id: string;
  readonly name: string;
  readonly addresses: readonly string[];
  readonly spec: {
    readonly tags?: readonly string[];
    readonly nics?: readonly {
      readonly mac: string;
      readonly addresses?: readonly string[];
      readonly floating?: readonly string[];
    }[];
    readonly cloudInit?: {
      readonly ip?: Readonly<Record<string, 'dhcp' | { readonly address: string }>>;
    };
  };
}

/** The name comes first. The addresses are those that the guest agent reports, that cloud-init sets, and that the filters allow. */
export function vmTerms({ id, name, addresses, spec }: SearchedVm): Term[] {
  const assigned = addressesOf({ spec });
  const allowed = (spec.nics ?? []).flatMap((nic) => [
    ...(nic.addresses ?? []),
    ...(nic.floating ?? []),
  ]);
  return [
    term('name', name),
    ...(spec.tags ?? []).map((tag) => term('name', tag)),
    ...[...addresses, ...assigned].map((address) => term('ip', address)),
    ...(spec.nics ?? []).map(({ mac }) => term('mac', mac)),
    ...allowed.map((one) => term(parseRange(one) === null ? 'mac' : 'ip', one)),
    term('id', id),
  ];
}

/** The lower, the better. */
const ranks = { whole: 0, start: 1, inside: 2, none: Infinity };

function rankIn(key: string, word: string): number {
  const at = key.indexOf(word);
  if (at !== 0) return at < 0 ? ranks.none : ranks.inside;
  return key.length === word.length ? ranks.whole : ranks.start;
}

/** A short word such as `db` occurs in many ids and MAC addresses by chance, so those need a word of their own shape. */
function rankerOf(word: string, isFinished: boolean): (term: Term) => number {
  const digits = withoutSeparators(word);
  const isMac = /^([\da-f]{2}[:-])+[\da-f]{0,2}$|^[\da-f.]{12,14}$/.test(word);
  const isIp = /[.:]/.test(word);
  const worstOfIp = isFinished && /^(\d+\.){3}\d+$/.test(word) ? ranks.whole : ranks.inside;
  const atMost = (worst: number, rank: number) => (rank <= worst ? rank : ranks.none);
  return ({ kind, key }) => {
    if (kind === 'name') return rankIn(key, word);
    if (kind === 'ip' && key.includes('/') && isWithin([key], word)) return ranks.inside;
    if (kind === 'ip') return isIp ? atMost(worstOfIp, rankIn(key, word)) : ranks.none;
    if (kind === 'mac') return isMac && digits.length >= 4 ? rankIn(key, digits) : ranks.none;
    return word.length >= 6 ? atMost(ranks.start, rankIn(key, word)) : ranks.none;
  };
}

export interface Match {
  /** The lower, the better. A thing's first term beats an equally good later one. */
  readonly rank: number;
  /** The term that each word has matched. */
  readonly terms: readonly Term[];
}

/** Every word of `text` must occur in a term, in either case. Unless the user is still typing, `10.0.0.1` does not find
 * `10.0.0.12`. */
export function matcherOf(
  text: string,
  { isTyping = false } = {},
): (terms: readonly Term[]) => Match | null {
  const words = text.toLowerCase().match(/\S+/g) ?? [];
  const rankers = words.map((word) => rankerOf(word.replace(/^tag:(?=.)/, ''), !isTyping));
  return (terms) => {
    const matched: Term[] = [];
    let rank = 0;
    for (const rankOf of rankers) {
      const each = terms.map((one, index) => 2 * rankOf(one) + Math.sign(index));
      const best = Math.min(...each);
      if (best === ranks.none) return null;
      matched.push(terms[each.indexOf(best)] as Term);
      rank += best;
    }
    return { rank, terms: matched };
  };
}
