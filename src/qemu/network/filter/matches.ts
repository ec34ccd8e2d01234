// The nftables matches of one firewall rule.

import type { Direction } from '../../../model/network/firewall.ts';
import type { CountedRule } from '../../../model/vm/port-rules.ts';
import { anyAddress, anyNumber, checked, families, matching, rangesOf } from './syntax.ts';

/** A packet that travels in a direction has the rule's protocol, port and peer if it passes one of those matches. */
export type Matches = Readonly<Record<Direction, readonly string[]>>;

/** By the rule as JSON. All cards that have its group need it. */
const known = new Map<string, Matches>();
/** More than one VM can have. */
const maxKnown = 2000;

function protocolMatch({ protocol }: CountedRule): string[] {
  if (protocol === undefined) return [];
  if (protocol === 'icmp') return matching('meta l4proto', anyNumber(['1', '58']));
  return [`meta l4proto ${checked(String(protocol), /^(tcp|udp|\d{1,3})$/)}`];
}

function bothWays(rule: CountedRule): Matches {
  const protocol = protocolMatch(rule);
  const ports = rule.ports && anyNumber(rule.ports);
  const { direction, addresses } = rule;
  const peers =
    addresses &&
    families.map((family) => [family, anyAddress(rangesOf(addresses, family), family)] as const);
  const of = (travels: Direction): string[] => {
    const port = travels === direction ? 'th dport' : 'th sport';
    const peer = travels === 'in' ? 'saddr' : 'daddr';
    const ofPorts = ports ? matching(port, ports) : [''];
    const ofPeers = peers?.flatMap(([{ header }, any]) => matching(`${header} ${peer}`, any));
    return ofPorts.flatMap((one) =>
      (ofPeers ?? ['']).map((other) => [...protocol, one, other].filter(Boolean).join(' ')),
    );
  };
  return { in: of('in'), out: of('out') };
}

export function matchesOf(rule: CountedRule): Matches {
  const key = JSON.stringify(rule);
  const matches = known.get(key) ?? bothWays(rule);
  if (known.size >= maxKnown) known.clear();
  known.set(key, matches);
  return matches;
}
