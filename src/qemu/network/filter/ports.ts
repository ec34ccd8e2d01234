// The content of the daemon's nftables table: the base chains, which look up the port of each frame, and the chains of
// the ports that have rules. Frames between other ports, and the host's own, pass untouched.

import type { PortRules } from '../../../model/vm/port-rules.ts';
import { type Work } from '../../../ports/slices.ts';
import { addressFilterChains, addressFilterOf } from './address-filter.ts';
import { markJudged } from './backstop.ts';
import { fastPath, fastPathObjects, passing } from './fast-path.ts';
import { firewallObjects, firewallOf } from './firewall.ts';
import { chain, type TableObject } from './table.ts';

export interface Port {
  /** The name of the interface. */
  readonly tap: string;
  readonly mac: string;
  readonly rules: PortRules;
}

function baseChain(hook: string, rules: readonly string[]): TableObject {
  // Before the host's own rules and its connection tracking, which then never see a forged frame.
  const declaration = `type filter hook ${hook} priority -400; policy accept;`;
  return { kind: 'chain', name: hook, declaration, rules };
}

export const sharedObjects: readonly TableObject[] = [
  { kind: 'map', name: 'from_guest', declaration: 'type ifname : verdict;' },
  { kind: 'map', name: 'to_guest', declaration: 'type ifname : verdict;' },
  baseChain('prerouting', [...fastPath('out'), 'iifname vmap @from_guest']),
  baseChain('postrouting', [...fastPath('in'), 'oifname vmap @to_guest']),
  ...fastPathObjects,
  // What would hide a header from the rules.
  chain('readable', [
    'ether type 8021q drop',
    'ether type 8021ad drop',
    'frag frag-off 0 goto first_fragment',
  ]),
  chain('first_fragment', ['icmpv6 type 133-137 drop', '@th,0,32 >= 0 return', 'drop']),
  ...addressFilterChains,
  ...firewallObjects,
];

/** The first rule of a port's chain. */
const judging = `${markJudged} jump readable`;

function entry(map: string, tap: string, verdict: string): TableObject {
  return { kind: 'element', name: map, element: `"${tap}" : ${verdict}` };
}

/** Throws if the rules are malformed. */
export function* objectsOfPorts(ports: readonly Port[]): Work<TableObject[]> {
  const objects: TableObject[] = [];
  for (const port of ports) objects.push(...(yield* portObjects(port)));
  return objects;
}

function* portObjects({ tap, mac, rules }: Port): Work<TableObject[]> {
  const { filter, firewall } = rules;
  const outgoing = [
    chain(`${tap}_out`, [
      judging,
      ...(filter ? [`jump ${tap}_filter`] : []),
      firewall ? `goto ${tap}_out_firewall` : passing('out'),
    ]),
    entry('from_guest', tap, `jump ${tap}_out`),
    ...(filter ? addressFilterOf(`${tap}_filter`, mac, rules) : []),
  ];
  if (firewall === undefined) return outgoing;
  return [
    ...outgoing,
    chain(`${tap}_in`, [judging, `goto ${tap}_in_firewall`]),
    entry('to_guest', tap, `jump ${tap}_in`),
    ...(yield* firewallOf(tap, firewall)),
  ];
}

/** Nothing passes through this port. */
export function closedPort(tap: string): TableObject[] {
  return [
    chain(`${tap}_out`, ['drop']),
    entry('from_guest', tap, `jump ${tap}_out`),
    chain(`${tap}_in`, ['drop']),
    entry('to_guest', tap, `jump ${tap}_in`),
  ];
}
