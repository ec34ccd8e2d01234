// The nftables chains and sets of a card's stateful firewall. The card remembers its connections in sets of its own, not
// in the host's connection tracking. See "The firewall" in docs/internals/protocols/packet-filter.md.

import { createHash } from 'node:crypto';
import { type Direction, directions } from '../../../model/network/firewall.ts';
import type { CountedRule, PortFirewall } from '../../../model/vm/port-rules.ts';
import { type Work } from '../../../ports/slices.ts';
import { checkPriority } from '../../checks/priority.ts';
import { passing } from './fast-path.ts';
import { type Matches, matchesOf } from './matches.ts';
import { checked, type Family, families } from './syntax.ts';
import { chain, type TableObject } from './table.ts';

/** The figures of Linux's own connection tracking. */
const longTimeout = '5d';
const shortTimeout = '2m';
/** The kernel takes the lowest 16 bits for the first size of its hash table, so they must be zero. */
const maxConnections = 262_144;

const opposite = { in: 'out', out: 'in' } as const;
const ownInterface = { in: 'oifname', out: 'iifname' } as const;

const laterFragments = [
  // It would overwrite the TCP flags (RFC 1858).
  'ip frag-off & 0x1fff == 1 ip protocol tcp drop',
  'ip frag-off & 0x1fff != 0 accept',
  'frag frag-off != 0 accept',
];
const membership = 'mld-listener-report, mld-listener-done, mld2-listener-report';
const discovery = 'nd-router-solicit, nd-neighbor-solicit, nd-neighbor-advert';

/** The ports whose TCP connections may be older than their sets. */
export const pickupSet = 'picking_up';

export const firewallObjects: readonly TableObject[] = [
  {
    kind: 'set',
    name: pickupSet,
    declaration: `type ifname; flags timeout; timeout ${longTimeout};`,
  },
  chain('always_in', [
    ...laterFragments,
    'meta l4proto tcp return',
    'udp sport 67 udp dport 68 accept',
    'ip6 daddr fe80::/10 udp dport 546 accept',
    'meta protocol arp accept',
    'ip protocol igmp accept',
    'icmp type { destination-unreachable, time-exceeded, parameter-problem } accept',
    `icmpv6 type { 1-4, mld-listener-query, ${membership}, nd-router-advert, ${discovery} } accept`,
  ]),
  chain('always_out', [
    ...laterFragments,
    'meta l4proto tcp return',
    'udp sport 68 udp dport 67 accept',
    'ip6 saddr fe80::/10 udp sport 546 udp dport 547 accept',
    'ether type { arp, 0x8035 } accept',
    'ip protocol igmp ip ttl 1 accept',
    `ip6 hoplimit 1 icmpv6 type { ${membership} } accept`,
    `ip6 hoplimit 255 icmpv6 type { ${discovery} } accept`,
  ]),
];

interface MatchedFirewall extends PortFirewall {
  readonly rules: readonly (CountedRule & { readonly matches: Matches })[];
}

const sharedPrefix = 'rules_';

/** Its name follows from its rules, so that all cards with the same rules share it. */
function sharedChain(rules: readonly string[]): TableObject {
  const digest = createHash('sha256').update(rules.join('\n')).digest('hex');
  return chain(`${sharedPrefix}${digest.slice(0, 24)}`, rules);
}

/** Whether it is one of the objects that cards with the same rules share. They have no effect until a card's chains name
 * them, and each names only those that `firewallOf` lists before it. */
export function isOfPolicy({ kind, name }: TableObject): boolean {
  return kind === 'counter' || name.startsWith(sharedPrefix);
}

/** The first chain returns from a packet of a connection's opener if the rules allow it, and drops any other. Of TCP it
 * counts only the SYN, because most other segments take the fast path. */
function openerChains(firewall: MatchedFirewall, direction: Direction): [TableObject, TableObject] {
  const verdict = (action: string): string => (action === 'allow' ? 'return' : 'drop');
  const own = firewall.rules.filter((rule) => rule.direction === direction);
  const matches = own.flatMap((rule) => rule.matches[direction].map((match) => ({ match, rule })));
  const last = verdict(firewall[direction]);
  const uncounted = sharedChain([
    ...matches.map(({ match, rule }) => `${match} ${verdict(rule.action)}`),
    last,
  ]);
  const counted = sharedChain([
    ...(direction === 'in' ? [`meta priority ${checkPriority.text} return`] : []),
    `tcp flags & (syn | ack) != syn goto ${uncounted.name}`,
    ...matches.map(
      ({ match, rule }) => `${match} counter name "${counterName(rule)}" ${verdict(rule.action)}`,
    ),
    last,
  ]);
  return [counted, uncounted];
}

/** Accepts a packet that may answer a connection in the other direction, and returns from any other. */
function answerChain(firewall: MatchedFirewall, travels: Direction): TableObject {
  const verdict = (action: string): string => (action === 'allow' ? passing(travels) : 'return');
  const rules = firewall.rules
    .filter(({ direction }) => direction !== travels)
    .flatMap((rule) => rule.matches[travels].map((match) => `${match} ${verdict(rule.action)}`));
  return sharedChain([...rules, verdict(firewall[opposite[travels]])]);
}

/** Returns from a segment that a rule for its port allows: its sender has most likely opened the connection. The opener's
 * chains then record that, so that a later change of the rules can end it. Any other segment may be an answer. */
function pickupChain(
  firewall: MatchedFirewall,
  travels: Direction,
  answer: TableObject,
): TableObject {
  const rules = firewall.rules
    .filter(({ direction, protocol = 'tcp' }) => direction === travels && protocol === 'tcp')
    .flatMap((rule) => {
      const verdict = rule.action === 'allow' && rule.ports ? 'return' : `goto ${answer.name}`;
      return rule.matches[travels].map((match) => `${match} ${verdict}`);
    });
  return sharedChain([...rules, `goto ${answer.name}`]);
}

export const counterPrefix = 'rule_';

function counterName({ counter }: CountedRule): string {
  return `${counterPrefix}${checked(counter, /^[0-9a-f]+$/)}`;
}

/** The objects that cards with the same rules share, and the names of the chains to enter. */
type Policy = Readonly<
  Record<Direction, Readonly<Record<'opener' | 'answer' | 'pickup', string>>>
> & {
  readonly objects: readonly TableObject[];
};

/** The guests of a failover often have the same rules. */
let lastPolicy: { readonly text: string; readonly policy: Policy } | undefined;

function* policyOf(plain: PortFirewall): Work<Policy> {
  const text = JSON.stringify(plain);
  if (lastPolicy?.text === text) return lastPolicy.policy;
  const rules = [];
  for (const rule of plain.rules) {
    rules.push({ ...rule, matches: matchesOf(rule) });
    yield;
  }
  const firewall: MatchedFirewall = { ...plain, rules };
  const objects = firewall.rules.map(
    (rule): TableObject => ({ kind: 'counter', name: counterName(rule) }),
  );
  function* chains(travels: Direction): Work<Policy[Direction]> {
    const [counted, uncounted] = openerChains(firewall, travels);
    yield;
    const answer = answerChain(firewall, travels);
    const pickup = pickupChain(firewall, travels, answer);
    objects.push(uncounted, counted, answer, pickup);
    return { opener: counted.name, answer: answer.name, pickup: pickup.name };
  }
  lastPolicy = { text, policy: { in: yield* chains('in'), out: yield* chains('out'), objects } };
  return lastPolicy.policy;
}

/** The set of the connections that were opened in this direction. */
export function connectionSet(tap: string, opened: Direction, { version }: Family): string {
  return `${tap}_${opened}${version}`;
}

/** The guest's address, the peer's, the protocol and the two ports, of a packet that travels in this direction. A protocol
 * without ports has zeros. */
function keyOf({ header }: Family, travels: Direction, hasPorts = true): string {
  const ends = travels === 'out' ? ['s', 'd'] : ['d', 's'];
  const addresses = ends.map((end) => `${header} ${end}addr`);
  const ports = ends.map((end) => `th ${end}port${hasPorts ? '' : ' & 0'}`);
  return [...addresses, 'meta l4proto', ...ports].join(' . ');
}

const hasData = 'tcp flags & (fin | rst | psh) == psh';
/** The last segment of a closed connection is such a one, so it must not prolong the entry. */
const isBareAck = 'tcp flags & (syn | fin | rst) == 0';
const hasNoPorts = 'meta l4proto != tcp meta l4proto != udp';

function directionChains(tap: string, policy: Policy, travels: Direction): TableObject[] {
  const name = `${tap}_${travels}_firewall`;
  const { opener, answer, pickup } = policy[travels];
  const perFamily = (
    rule: (key: string, own: string, other: string) => string,
    hasPorts = true,
  ): string[] =>
    families.map((family) =>
      rule(
        keyOf(family, travels, hasPorts),
        `@${connectionSet(tap, travels, family)}`,
        `@${connectionSet(tap, opposite[travels], family)}`,
      ),
    );
  const mayPickUp = `${ownInterface[travels]} @${pickupSet} tcp flags & syn == 0`;
  return [
    chain(name, [
      `jump always_${travels}`,
      `tcp flags & (syn | ack) == syn goto ${name}_open`,
      ...perFamily((key, _, other) => `${key} ${other} goto ${name}_reply`),
      `icmp type != echo-reply goto ${name}_open`,
      `icmpv6 type != echo-reply goto ${name}_open`,
      ...perFamily((key, _, other) => `${hasNoPorts} ${key} ${other} jump ${answer}`, false),
      ...perFamily((key, own) => `${mayPickUp} ${key} != ${own} jump ${pickup}`),
      `goto ${name}_open`,
    ]),
    chain(`${name}_reply`, [
      ...perFamily(
        (key, _, other) =>
          `${hasData} update ${other} { ${key} timeout ${longTimeout} } ${passing(travels)}`,
      ),
      `tcp flags & (fin | rst) == 0 ${passing(travels)}`,
      ...perFamily((key, _, other) => `update ${other} { ${key} }`),
      'meta l4proto tcp accept',
      // Only TCP shows who opens. If the opener's rule is gone, this side may be opening an exchange of its own.
      `jump ${answer}`,
      `goto ${name}_open`,
    ]),
    chain(`${name}_open`, [
      `jump ${opener}`,
      ...perFamily(
        (key, own) =>
          `${hasData} update ${own} { ${key} timeout ${longTimeout} } ${passing(travels)}`,
      ),
      ...perFamily((key, own) => `${isBareAck} add ${own} { ${key} } ${passing(travels)}`),
      // Or a flood that has filled the one set would fill the other with the guest's answers.
      'tcp flags & (syn | ack) == syn | ack accept',
      ...perFamily((key, own) => `${hasNoPorts} update ${own} { ${key} } accept`, false),
      ...perFamily((key, own) => `update ${own} { ${key} }`),
    ]),
  ];
}

/** The chains that a packet enters are `TAP_in_firewall` and `TAP_out_firewall`. */
export function* firewallOf(tap: string, firewall: PortFirewall): Work<TableObject[]> {
  const limits = `size ${maxConnections}; flags dynamic, timeout; timeout ${shortTimeout}; gc-interval 10s;`;
  const sets = directions.flatMap((opened) =>
    families.map((family): TableObject => {
      const key = `${family.type} . ${family.type} . inet_proto . inet_service . inet_service`;
      const name = connectionSet(tap, opened, family);
      return { kind: 'set', name, declaration: `type ${key}; ${limits}` };
    }),
  );
  const policy = yield* policyOf(firewall);
  return [
    ...policy.objects,
    ...sets,
    ...directions.flatMap((travels) => directionChains(tap, policy, travels)),
  ];
}
