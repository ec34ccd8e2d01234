// What makes the layout of a host's network invalid, whatever the host has.

import { parseInterfaceAddress, parseRange, rangesOverlap } from './address-range.ts';
import { linkCheckMs } from './bond-settings.ts';
import { defaultMtu } from './guest-networks.ts';
import {
  bottomUp,
  bridgeVlans,
  type HostInterface,
  type HostLayout,
  hasAddress,
  isInterfaceName,
  isNeighbour,
  lowersOf,
  masterOf,
  mtuOf,
  uppersOf,
} from './host-layout.ts';
import { ipVersion } from './ip.ts';
import { hasVlan, vlanBounds, vlanLimits } from './vlan-ranges.ts';

export interface LayoutProblem {
  /** The interface, and perhaps its key. */
  readonly path: readonly [name: string, key?: string | undefined];
  readonly text: string;
}

type Found = Generator<readonly [key: string | null, text: string]>;
type Check = (layout: HostLayout, name: string, it: HostInterface) => Found;

const lowerKeys = { port: null, bond: 'ports', bridge: 'uplink', vlan: 'on' } as const;
/** What each type can be built on. */
const lowerTypes: Readonly<Record<HostInterface['type'], readonly HostInterface['type'][]>> = {
  port: [],
  bond: ['port'],
  bridge: ['port', 'bond', 'vlan'],
  vlan: ['port', 'bond', 'bridge'],
};

export function layoutProblems(layout: HostLayout): LayoutProblem[] {
  const run = (...checks: Check[]): LayoutProblem[] =>
    Object.entries(layout).flatMap(([name, it]) =>
      checks
        .flatMap((check) => [...check(layout, name, it)])
        .map(([key, text]): LayoutProblem => ({ path: key === null ? [name] : [name, key], text })),
    );
  const ordered = new Set(bottomUp(layout));
  const broken = run(function* (_, name, it) {
    yield* structure(layout, name, it);
    if (!ordered.has(name)) yield [lowerKeys[it.type], 'leads round in a circle'];
  });
  // The other checks follow the references.
  return broken.length > 0 ? broken : run(bonding, sizes, vlans, addresses, routing);
}

function* structure(layout: HostLayout, name: string, it: HostInterface): Found {
  if (!isInterfaceName(name))
    yield [
      null,
      'must have 1 to 15 letters, digits, dots, hyphens and underscores, begin with a letter but not with hf, and not be reserved like lo',
    ];
  const key = lowerKeys[it.type];
  const lowers = lowersOf(it);
  if (it.type === 'bond' && lowers.length === 0) yield [key, 'a bond needs a port'];
  for (const [index, lower] of lowers.entries()) {
    const type = Object.hasOwn(layout, lower) ? layout[lower]?.type : undefined;
    const master = masterOf(layout, lower) ?? name;
    const isTaken = it.type !== 'vlan' || layout[master]?.type === 'bond';
    if (type === undefined) yield [key, `there is no interface ${lower}`];
    else if (lowers.indexOf(lower) < index) yield [key, `has ${lower} twice`];
    else if (!lowerTypes[it.type].includes(type))
      yield [
        key,
        `${lower} is a ${type}, and a ${it.type} needs a ${lowerTypes[it.type].join(' or a ')}`,
      ];
    else if (isTaken && master !== name) yield [key, `${lower} belongs to ${master} already`];
  }
}

function* bonding(_: HostLayout, name: string, it: HostInterface): Found {
  if (it.type !== 'bond') return;
  if (it.primary !== undefined && it.mode !== 'active-backup')
    yield ['primary', `only an active-backup bond has a primary port, and ${name} is ${it.mode}`];
  else if (it.primary !== undefined && !it.ports.includes(it.primary))
    yield ['primary', `${it.primary} is no port of ${name}, which has ${it.ports.join(', ')}`];
  if (it.lacpRate !== undefined && it.mode !== '802.3ad')
    yield ['lacpRate', `only a bond with \`mode: 802.3ad\` uses LACP, and ${name} is ${it.mode}`];
  for (const key of ['upDelayMs', 'downDelayMs'] as const)
    if ((it[key] ?? 0) % linkCheckMs !== 0)
      yield [key, `expected milliseconds in steps of ${linkCheckMs}, found ${it[key]}`];
}

function* sizes(layout: HostLayout, name: string, it: HostInterface): Found {
  const own = mtuOf(layout, name);
  for (const upper of uppersOf(layout, name)) {
    const needed = mtuOf(layout, upper);
    const isBond = layout[upper]?.type === 'bond';
    if (needed > own || (isBond && needed !== own))
      yield ['mtu', `is ${own}, but that of ${upper} is ${needed}`];
  }
  if (it.mtu === undefined && own > defaultMtu && hasAddress(it))
    yield [
      null,
      `has an address and carries an MTU of ${own}, so its own traffic gets that MTU too; confirm that with mtu: ${own}`,
    ];
}

function* vlans(layout: HostLayout, name: string, it: HostInterface): Found {
  for (const range of it.type === 'bridge' ? (it.vlans ?? []) : [])
    if (vlanBounds(range) === null)
      yield [
        'vlans',
        `${range} is no VLAN from ${vlanLimits.first} to ${vlanLimits.last}, and no range of them`,
      ];
  if (it.type !== 'vlan') return;
  const twin = uppersOf(layout, it.on).find((other) => {
    const vlan = layout[other];
    return vlan?.type === 'vlan' && vlan.id === it.id;
  });
  if (twin !== name) yield ['id', `${twin} is in VLAN ${it.id} of ${it.on} already`];
  // Linux hands a tagged frame to the VLAN interface, and the bridge never sees it.
  const bridge = masterOf(layout, it.on) ?? '';
  if (hasVlan(bridgeVlans(layout, bridge)?.all ?? [], it.id))
    yield ['on', `would take VLAN ${it.id} away from the bridge ${bridge}; put it on ${bridge}`];
}

function* addresses(layout: HostLayout, name: string, it: HostInterface): Found {
  const master = masterOf(layout, name);
  if (master !== undefined && hasAddress(it))
    yield [
      it.dhcp ? 'dhcp' : 'addresses',
      `${name} belongs to ${master}, which must have the address instead`,
    ];
  for (const text of it.addresses ?? []) {
    const own = parseInterfaceAddress(text);
    if (own === null) {
      yield ['addresses', `${text} is no address with a prefix length, such as 192.0.2.11/24`];
      continue;
    }
    const { version, first, last, prefixLength } = own.subnet;
    const value = parseRange(own.ip)?.first;
    if (version === 4 && prefixLength < 31 && (value === first || value === last))
      yield [
        'addresses',
        `${text} is the first or last address of its subnet, which no host can have`,
      ];
    const [rival] = Object.entries(layout).find(([, { addresses: others = [] }]) =>
      others.map(parseInterfaceAddress).some((one) => one && rangesOverlap(one.subnet, own.subnet)),
    ) ?? [name];
    if (rival !== name) yield ['addresses', `${text} overlaps a subnet of ${rival}`];
  }
}

function isBroadcastOf(address: string, ip: string): boolean {
  const [subnet, range] = [parseInterfaceAddress(address)?.subnet, parseRange(ip)];
  if (subnet?.version !== 4 || range?.version !== 4) return false;
  return subnet.prefixLength < 31 && subnet.last === range.first;
}

function* routing(layout: HostLayout, name: string, it: HostInterface): Found {
  const { gateways = [], routes = [], dns = [] } = it;
  const unusable = (via: string): string | null => {
    if (ipVersion(via) === null) return `${via} is no IP address`;
    if (it.addresses?.some((own) => parseInterfaceAddress(own)?.ip === via))
      return `${via} is the host's own address`;
    const broadcaster = it.addresses?.find((own) => isBroadcastOf(own, via));
    if (broadcaster !== undefined) return `${via} is the broadcast address of ${broadcaster}`;
    const isNear = it.dhcp === true || /^fe80:/i.test(via) || isNeighbour(it, via);
    return isNear ? null : `${via} is in no subnet of ${name}`;
  };
  for (const [index, gateway] of gateways.entries()) {
    const isRival = (other: string): boolean => ipVersion(other) === ipVersion(gateway);
    const first = Object.keys(layout).find((other) => layout[other]?.gateways?.some(isRival));
    const isSecond = first !== name || gateways.findIndex(isRival) < index;
    const problem =
      unusable(gateway) ??
      (isSecond && `${first} has a gateway for IPv${ipVersion(gateway)} already`);
    if (problem) yield ['gateways', problem];
  }
  for (const { to, via } of routes) {
    const problem = unusable(via);
    const rivals = Object.values(layout).flatMap(
      (other) => other.routes?.filter((one) => one.to === to) ?? [],
    );
    if (problem !== null) yield ['routes', problem];
    else if (rivals.length > 1) yield ['routes', `the host has a second route to ${to}`];
    else if (parseRange(to)?.version !== ipVersion(via))
      yield ['routes', `${to} is no IPv${ipVersion(via)} subnet, such as 198.51.100.0/24`];
  }
  for (const server of dns)
    if (ipVersion(server) === null) yield ['dns', `${server} is no IP address`];
}
