// The differences between two layouts of a host's network, and whether guests can stay on the host while they are made.

import { bondText } from './bond-settings.ts';
import {
  bottomUp,
  bridgeVlans,
  type HostInterface,
  type HostLayout,
  hasAddress,
  isNeighbour,
  lowersOf,
  mtuOf,
  uppersOf,
} from './host-layout.ts';
import { vlanRanges, vlansText } from './vlan-ranges.ts';

export interface Difference {
  /** Such as `br0: add VLAN 20`. */
  readonly text: string;
  /** It touches nothing that carries traffic. */
  readonly isHarmless: boolean;
}

type Found = Generator<readonly [text: string, isHarmless: boolean]>;

/** What an interface is built of, such as `bond of eno1, eno2 (active-backup)`. */
function buildText(it: HostInterface): string {
  if (it.type === 'bond') return `bond of ${it.ports.join(', ')} (${bondText(it)})`;
  if (it.type === 'vlan') return `interface in VLAN ${it.id} on ${it.on}`;
  if (it.type === 'port') return it.mac === null ? 'port' : `port ${it.mac}`;
  return it.uplink === undefined ? 'bridge without uplink' : `bridge on ${it.uplink}`;
}

function settingsOf(it: HostInterface | undefined): Readonly<Record<string, readonly string[]>> {
  const { addresses = [], dhcp, gateways = [], routes = [], dns = [] } = it ?? {};
  return {
    address: [...addresses, ...(dhcp === true ? ['by DHCP'] : [])],
    gateway: gateways,
    route: routes.map(({ to, via }) => `to ${to} via ${via}`),
    'name server': dns,
  };
}

/** `peers` are addresses that the host talks to. A new subnet that covers one would draw its traffic away. */
export function differences(
  from: HostLayout,
  to: HostLayout,
  peers: readonly string[] = [],
): Difference[] {
  const reaches = (ip: string): boolean => Object.values(from).some((it) => isNeighbour(it, ip));
  const routed = peers.filter((ip) => !reaches(ip));
  const names = new Set([...bottomUp(to), ...bottomUp(from).reverse()]);
  return [...names].flatMap((name) => {
    const found = [...structure(from, to, name)];
    if (to[name] !== undefined) found.push(...settings(from[name], to[name], routed));
    const keepsLeases = [name, ...lowersOf(from[name]), ...lowersOf(to[name])].every((one) =>
      keepsLease(from, to, one),
    );
    return found.map(([text, isHarmless]) => ({
      text: `${name}: ${text}`,
      isHarmless: isHarmless && keepsLeases,
    }));
  });
}

/** systemd-networkd gives up an address from DHCP whenever it sets the interface up again. The VLANs of guests are set on a
 * bridge's uplink, so they do not count. */
function keepsLease(from: HostLayout, to: HostLayout, name: string): boolean {
  const setUp = (layout: HostLayout): string =>
    JSON.stringify([
      settingsOf(layout[name]),
      uppersOf(layout, name).sort(),
      bridgeVlans(layout, name)?.own,
    ]);
  return from[name]?.dhcp !== true || setUp(from) === setUp(to);
}

function* structure(from: HostLayout, to: HostLayout, name: string): Found {
  const [old, it] = [from[name], to[name]];
  if (it === undefined) {
    const leavesMembers = old?.type !== 'vlan' && lowersOf(old).some((lower) => lower in to);
    if (old !== undefined)
      yield [`remove the ${buildText(old)}`, !hasAddress(old) && !leavesMembers];
    return;
  }
  const mtu = mtuOf(to, name);
  if (old === undefined) {
    const takesMembers = it.type !== 'vlan' && lowersOf(it).some((lower) => lower in from);
    yield [`add the ${buildText(it)}, with MTU ${mtu}`, !takesMembers];
  } else {
    if (buildText(old) !== buildText(it))
      yield [`change from ${buildText(old)} to ${buildText(it)}`, false];
    if (mtuOf(from, name) !== mtu)
      yield [`change the MTU from ${mtuOf(from, name)} to ${mtu}`, false];
  }
  if (it.type !== 'bridge') return;
  const before = old?.type === 'bridge' ? old.vlans : undefined;
  if (old !== undefined && (before === undefined) !== (it.vlans === undefined)) {
    const isOn = before === undefined;
    yield [
      `turn VLAN filtering ${isOn ? 'on, which drops frames that guests tag themselves' : 'off'}`,
      isOn,
    ];
  }
  const [added, removed] = [vlanRanges(it.vlans ?? [], before), vlanRanges(before ?? [], it.vlans)];
  if (added.length > 0) yield [`add ${vlansText(added)}`, true];
  if (removed.length > 0) yield [`remove ${vlansText(removed)}`, true];
}

function* settings(
  old: HostInterface | undefined,
  it: HostInterface,
  routed: readonly string[],
): Found {
  const before = settingsOf(old);
  for (const [noun, values] of Object.entries(settingsOf(it))) {
    const had = before[noun] ?? [];
    const isDns = noun === 'name server';
    const isNewSubnet = (value: string): boolean =>
      it.addresses?.includes(value) === true &&
      !routed.some((ip) => isNeighbour({ addresses: [value] }, ip));
    for (const value of had)
      if (!values.includes(value)) yield [`remove the ${noun} ${value}`, isDns];
    for (const value of values)
      if (!had.includes(value)) yield [`add the ${noun} ${value}`, isDns || isNewSubnet(value)];
    const isReordered =
      had.join() !== values.join() && had.toSorted().join() === values.toSorted().join();
    if (isDns && isReordered)
      yield [`ask the name servers in the order ${values.join(', ')}`, true];
  }
}
