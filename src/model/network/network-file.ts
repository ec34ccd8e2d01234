// From the content of a network file to the layout of each host, and back.

import { parseInterfaceAddress, parseRange, rangeText } from './address-range.ts';
import type { BondSettings } from './bond-settings.ts';
import { defaultMtu } from './guest-networks.ts';
import {
  type Addressing,
  addressesIn,
  bottomUp,
  type HostInterface,
  type HostLayout,
  hasAddress,
  isInterfaceName,
  isLinkLocal,
  lowersOf,
  mtuOf,
} from './host-layout.ts';
import { layoutProblems } from './layout-problems.ts';
import { vlanBounds, vlanRanges } from './vlan-ranges.ts';

export interface InterfaceEntry extends Addressing, Partial<BondSettings> {
  readonly type?: HostInterface['type'] | 'none';
  readonly mac?: string;
  readonly ports?: readonly string[];
  readonly uplink?: string;
  readonly vlans?: readonly (number | string)[];
  readonly on?: string;
  readonly id?: number;
}

type Entries = Readonly<Record<string, InterfaceEntry>>;

export interface NetworkFile {
  readonly interfaces?: Entries;
  readonly hosts: Readonly<Record<string, Entries>>;
}

export interface FileProblem {
  /** From the root of the file. */
  readonly path: readonly string[];
  readonly text: string;
}

const bondOptionKeys = ['primary', 'upDelayMs', 'downDelayMs', 'lacpRate'] as const;
const typeKeys = {
  port: ['mac'],
  bond: ['ports', 'mode', ...bondOptionKeys],
  bridge: ['uplink', 'vlans'],
  vlan: ['on', 'id'],
} as const;
const requiredKeys: readonly string[] = ['ports', 'on', 'id'];
const addressingKeys = ['mtu', 'addresses', 'dhcp', 'gateways', 'routes', 'dns'] as const;

function own<Value>(
  record: Readonly<Record<string, Value>> | undefined,
  key: string,
): Value | undefined {
  return record !== undefined && Object.hasOwn(record, key) ? record[key] : undefined;
}

/** A host that gives an interface another type keeps only its addressing. */
function entriesOf(file: NetworkFile, host: string): Map<string, InterfaceEntry> {
  const entries = new Map(Object.entries(file.interfaces ?? {}));
  for (const [name, entry] of Object.entries(own(file.hosts, host) ?? {})) {
    const common = entries.get(name) ?? {};
    const isRetyped = entry.type !== undefined && entry.type !== (common.type ?? 'port');
    entries.set(name, { ...(isRetyped ? addressingOf(common) : common), ...entry });
  }
  return entries;
}

/** In the spelling that is stored. What is invalid stays as it is, for `layoutProblems`. */
function addressingOf({
  mtu,
  addresses = [],
  dhcp,
  gateways = [],
  routes = [],
  dns = [],
}: Addressing): Addressing {
  const spelt = (text: string): string => {
    const range = parseRange(text);
    return range === null ? text : rangeText(range);
  };
  const lists = {
    addresses: [...new Set(addresses.map((text) => parseInterfaceAddress(text)?.text ?? text))],
    gateways: gateways.map(spelt),
    routes: routes.map(({ to, via }) => ({ to: spelt(to), via: spelt(via) })),
    dns: dns.map(spelt),
  };
  const given = Object.entries(lists).filter(([, list]) => list.length > 0);
  return {
    ...(mtu !== undefined && { mtu }),
    ...(dhcp === true && { dhcp }),
    ...Object.fromEntries(given),
  };
}

function interfaceOf(entry: InterfaceEntry): HostInterface {
  const { type, mac, ports = [], mode = 'active-backup', uplink, on = '', id = 0 } = entry;
  const addressing = addressingOf(entry);
  const options = bondOptionKeys.flatMap((key) => (key in entry ? [[key, entry[key]]] : []));
  if (type === 'bond') return { type, ports, mode, ...Object.fromEntries(options), ...addressing };
  if (type === 'vlan') return { type, on, id, ...addressing };
  if (type !== 'bridge')
    return { type: 'port', mac: mac?.toLowerCase().replaceAll('-', ':') ?? null, ...addressing };
  const given = entry.vlans?.map(String);
  const vlans = given?.every((range) => vlanBounds(range) !== null) ? vlanRanges(given) : given;
  return { type, ...(uplink !== undefined && { uplink }), ...(vlans && { vlans }), ...addressing };
}

/** Its ports have the file's names, and a `mac` only if the file gives one. A port needs no entry of its own. */
export function layoutIn(file: NetworkFile, host: string): HostLayout {
  const entries = entriesOf(file, host);
  const present = [...entries].filter(([, { type }]) => type !== 'none');
  const layout = present.map(([name, entry]) => [name, interfaceOf(entry)] as const);
  const implied = layout
    .flatMap(([, it]) => lowersOf(it))
    .filter((name) => !entries.has(name) && isInterfaceName(name));
  return Object.fromEntries([
    ...implied.map((name) => [name, interfaceOf({})] as const),
    ...layout,
  ]);
}

/** Whether the file says with `gateways: []` that the host is to have none. */
export function declinesGateway(file: NetworkFile, host: string): boolean {
  return [...entriesOf(file, host).values()].some(({ gateways }) => gateways?.length === 0);
}

/** Where the file says something about an interface of a host. An implied port is found where it is named. */
export function pathIn(file: NetworkFile, host: string, name: string, key?: string): string[] {
  const places = [
    { path: ['hosts', host], entries: own(file.hosts, host) },
    { path: ['interfaces'], entries: file.interfaces },
  ];
  const withKey = places.find(
    ({ entries }) => key !== undefined && key in (own(entries, name) ?? {}),
  );
  if (withKey !== undefined) return [...withKey.path, name, key as string];
  const withName = places.find(({ entries }) => own(entries, name) !== undefined);
  if (withName !== undefined) return [...withName.path, name];
  for (const [upper, { ports = [], uplink, on }] of entriesOf(file, host)) {
    const naming = ports.includes(name)
      ? 'ports'
      : uplink === name
        ? 'uplink'
        : on === name
          ? 'on'
          : null;
    if (naming !== null) return pathIn(file, host, upper, naming);
  }
  return ['hosts', host];
}

function* keyProblems(file: NetworkFile, host: string): Generator<FileProblem> {
  for (const [name, entry] of entriesOf(file, host)) {
    const { type = 'port' } = entry;
    if (type === 'none') continue;
    for (const [other, keys] of Object.entries(typeKeys)) {
      for (const key of keys) {
        const path = pathIn(file, host, name, key);
        const cause =
          entry.type === undefined ? `${name} lacks \`type: ${other}\`` : `${name} is a ${type}`;
        if (other !== type && key in entry)
          yield { path, text: `only a ${other} has this key, and ${cause}` };
        if (other === type && !(key in entry) && requiredKeys.includes(key))
          yield { path: pathIn(file, host, name, 'type'), text: `a ${type} needs the key ${key}` };
      }
    }
  }
}

/** Yields after each host, so that a caller can pause. A mistake of the common part is given once. */
export function* fileProblems(file: NetworkFile): Generator<void, FileProblem[]> {
  const problems = new Map<string, FileProblem>();
  const owners = new Map<string, string>();
  for (const host of Object.keys(file.hosts)) {
    const layout = layoutIn(file, host);
    const found = [...keyProblems(file, host)];
    if (found.length === 0)
      for (const { path, text } of layoutProblems(layout))
        found.push({ path: pathIn(file, host, ...path), text });
    for (const { ip, on } of addressesIn(layout)) {
      const owner = owners.getOrInsert(ip, host);
      const path = pathIn(file, host, on, 'addresses');
      const text =
        path[0] === 'hosts'
          ? `${owner} has ${ip} too`
          : `all hosts would have ${ip}; give each host its own below \`hosts\``;
      if (owner !== host && !isLinkLocal(ip)) found.push({ path, text });
    }
    for (const problem of found) problems.set(JSON.stringify(problem), problem);
    yield;
  }
  const empty = { path: ['hosts'], text: 'is empty; list each host that the file is for' };
  return Object.keys(file.hosts).length === 0 ? [empty] : [...problems.values()];
}

function entryOf(layout: HostLayout, name: string): InterfaceEntry {
  const it = layout[name] as HostInterface;
  const { mtu: _, ...withoutMtu } = it;
  const implied = mtuOf({ ...layout, [name]: withoutMtu }, name);
  const isNeeded = mtuOf(layout, name) !== implied || (implied > defaultMtu && hasAddress(it));
  const values: Record<string, unknown> = {
    ...it,
    mtu: isNeeded ? mtuOf(layout, name) : undefined,
  };
  if (it.type === 'bridge')
    values['vlans'] = it.vlans?.map((range) => (range.includes('-') ? range : Number(range)));
  const keys = [...(it.type === 'port' ? [] : ['type', ...typeKeys[it.type]]), ...addressingKeys];
  return Object.fromEntries(
    keys.flatMap((key) => (values[key] === undefined ? [] : [[key, values[key]]])),
  );
}

/** The file that gives these layouts. What all hosts have in common is said once. */
export function fileOf(layouts: ReadonlyMap<string, HostLayout>): NetworkFile {
  const all = [...layouts].map(([host, layout]) => {
    const used = new Set(Object.values(layout).flatMap(lowersOf));
    const entries = bottomUp(layout)
      .map((name) => [name, entryOf(layout, name)] as const)
      .filter(([name, entry]) => !used.has(name) || Object.keys(entry).length > 0);
    return { host, entries: new Map(entries) };
  });
  const valuesOf = (name: string, key: string): Set<string> =>
    new Set(all.map(({ entries }) => JSON.stringify(own({ ...entries.get(name) }, key))));
  const common = new Map<string, InterfaceEntry>();
  for (const [name, entry] of all[0]?.entries ?? []) {
    if (!all.every(({ entries }) => entries.has(name)) || valuesOf(name, 'type').size > 1) continue;
    const shared = Object.entries(entry).filter(
      ([key]) => key !== 'addresses' && valuesOf(name, key).size === 1,
    );
    common.set(name, Object.fromEntries(shared));
  }
  const rest = (entries: ReadonlyMap<string, InterfaceEntry>): Entries =>
    Object.fromEntries(
      [...entries].flatMap(([name, entry]) => {
        const keys = Object.entries(entry).filter(([key]) => !(key in (common.get(name) ?? {})));
        return keys.length === 0 && common.has(name) ? [] : [[name, Object.fromEntries(keys)]];
      }),
    );
  return {
    interfaces: Object.fromEntries(common),
    hosts: Object.fromEntries(all.map(({ host, entries }) => [host, rest(entries)])),
  };
}
