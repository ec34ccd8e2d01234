// The layout of one host's network: its ports, bonds, bridges and VLAN interfaces, with their addresses. See
// docs/internals/protocols/host-networks.md.

import { isWithin, parseInterfaceAddress, parseRange, rangeContains } from './address-range.ts';
import type { BondSettings } from './bond-settings.ts';
import { defaultMtu } from './guest-networks.ts';
import { vlanRanges } from './vlan-ranges.ts';

export const interfaceTypes = ['port', 'bond', 'bridge', 'vlan'] as const;

export type Addressing = {
  /** Absent: see `mtuOf`. */
  readonly mtu?: number;
  /** Each with the prefix length of its subnet. */
  readonly addresses?: readonly string[];
  readonly dhcp?: boolean;
  /** One for each IP version at most. */
  readonly gateways?: readonly string[];
  readonly routes?: readonly { readonly to: string; readonly via: string }[];
  readonly dns?: readonly string[];
};

export type HostInterface = Addressing &
  (
    | {
        readonly type: 'port';
        /** Its permanent address, by which it is found. Null if it has none: then its name counts. */
        readonly mac: string | null;
      }
    | ({ readonly type: 'bond'; readonly ports: readonly string[] } & BondSettings)
    | {
        readonly type: 'bridge';
        readonly uplink?: string;
        /** The tagged VLANs of guests, as ranges. Even if it is empty, the bridge filters VLANs. */
        readonly vlans?: readonly string[];
      }
    | { readonly type: 'vlan'; readonly on: string; readonly id: number }
  );

/** By the interface's name. A port has the name that the kernel gives it. */
export type HostLayout = Readonly<Record<string, HostInterface>>;

export const interfaceNamePattern = '^[A-Za-z][A-Za-z0-9_.-]{0,14}$';
const interfaceName = new RegExp(interfaceNamePattern);

/** Taps, probes and private networks begin with `hf`. Linux keeps `all` and `default` for its settings. */
export function isInterfaceName(name: string): boolean {
  return interfaceName.test(name) && !/^(hf|(lo|all|default)$)/.test(name) && !(name in {});
}

/** The interfaces that carry this one's frames. */
export function lowersOf(it: HostInterface | undefined): readonly string[] {
  if (it?.type === 'bond') return it.ports;
  if (it?.type === 'vlan') return [it.on];
  return it?.type === 'bridge' && it.uplink !== undefined ? [it.uplink] : [];
}

export function uppersOf(layout: HostLayout, name: string): string[] {
  return Object.keys(layout).filter((upper) => lowersOf(layout[upper]).includes(name));
}

/** The bond or bridge of which it is a member. */
export function masterOf(layout: HostLayout, name: string): string | undefined {
  return uppersOf(layout, name).find((upper) => layout[upper]?.type !== 'vlan');
}

/** The names, each after those that carry it. Interfaces that carry each other are left out. */
export function bottomUp(layout: HostLayout): string[] {
  const placed = new Set<string>();
  const isPlaced = (name: string): boolean => placed.has(name) || !Object.hasOwn(layout, name);
  for (let before = -1; before < placed.size;) {
    before = placed.size;
    for (const name of Object.keys(layout).sort())
      if (lowersOf(layout[name]).every(isPlaced)) placed.add(name);
  }
  return [...placed];
}

/** An interface without an MTU of its own has the largest of those that it carries, and at least 1500. */
export function mtuOf(layout: HostLayout, name: string): number {
  const carried = (): number[] => uppersOf(layout, name).map((upper) => mtuOf(layout, upper));
  return layout[name]?.mtu ?? Math.max(defaultMtu, ...carried());
}

/** The tagged VLANs of a bridge: those of its guests, and those in which the host itself is. Null: it filters none. */
export function bridgeVlans(
  layout: HostLayout,
  name: string,
): { readonly all: string[]; readonly own: string[] } | null {
  const bridge = layout[name];
  if (bridge?.type !== 'bridge') return null;
  const own = Object.values(layout).flatMap((it) =>
    it.type === 'vlan' && it.on === name ? String(it.id) : [],
  );
  if (bridge.vlans === undefined) return null;
  return { all: vlanRanges([...bridge.vlans, ...own]), own: vlanRanges(own) };
}

/** A bond or a bridge has the address of its first port, so that it stays the same at each boot. */
export function macOf(layout: HostLayout, name: string | undefined): string | null {
  const it = name === undefined ? undefined : layout[name];
  if (it === undefined) return null;
  return it.type === 'port' ? it.mac : macOf(layout, lowersOf(it)[0]);
}

export function bondsIn(layout: HostLayout): BondSettings[] {
  return Object.values(layout).filter((it) => it.type === 'bond');
}

export function hasAddress({ addresses = [], dhcp }: Addressing): boolean {
  return addresses.length > 0 || dhcp === true;
}

/** Such an address counts only on its own cable, as on the USB port to a BMC, so all hosts may have the same. */
export function isLinkLocal(ip: string): boolean {
  return isWithin(['169.254.0.0/16', 'fe80::/10'], ip);
}

/** Whether an IP address is in one of the interface's subnets. */
export function isNeighbour({ addresses = [] }: Addressing, ip: string): boolean {
  const range = parseRange(ip);
  return addresses
    .map(parseInterfaceAddress)
    .some((own) => own !== null && range !== null && rangeContains(own.subnet, range));
}

/** The host's fixed addresses, without prefix lengths. */
export function addressesIn(layout: HostLayout): { readonly ip: string; readonly on: string }[] {
  return Object.entries(layout).flatMap(([on, { addresses = [] }]) =>
    addresses.map(parseInterfaceAddress).flatMap((it) => (it === null ? [] : { ip: it.ip, on })),
  );
}

/** Gives interfaces other names, also where others refer to them. */
export function renamed(layout: HostLayout, names: ReadonlyMap<string, string>): HostLayout {
  const now = (name: string): string => names.get(name) ?? name;
  const referring = (it: HostInterface): HostInterface => {
    if (it.type === 'bond')
      return { ...it, ports: it.ports.map(now), ...(it.primary && { primary: now(it.primary) }) };
    if (it.type === 'vlan') return { ...it, on: now(it.on) };
    return it.type === 'bridge' && it.uplink !== undefined ? { ...it, uplink: now(it.uplink) } : it;
  };
  return Object.fromEntries(Object.entries(layout).map(([name, it]) => [now(name), referring(it)]));
}
