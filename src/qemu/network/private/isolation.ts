// The nftables rules that keep private networks and the host apart, and strangers out of the tunnels.

import { isIPv6 } from 'node:net';
import { bridgePrefixes, tunnelPort } from '../../../model/network/private-networks.ts';

/** The interface group of guests' taps on private bridges. Not every kernel lets a rule ask for a port's bridge. */
export const privatePortGroup = 0x68_66_00_01;
export const tunnelPrefix = 'hfx';

/** Only root can send from these. QEMU's user networking sends a guest's packets from the host's own address. */
export const sourcePorts = { least: 512, most: 1023 } as const;

export interface Ends {
  /** IP addresses of one version. */
  readonly own: string;
  readonly peers: readonly string[];
}

export const tableFamilies = ['bridge', 'inet'];

/** A script that replaces both tables in one transaction. `ends` is null if the host has no tunnels. */
export function isolationScript(table: string, ends: Ends | null): string[] {
  return [
    ...removalScript(table),
    ...tableFamilies.map((family) => `add table ${family} ${table}`),
    ...isolationChains(table, ends),
  ];
}

export function isolationChains(table: string, ends: Ends | null): string[] {
  const chain = (family: string, hook: string, rules: readonly string[]): string[] => [
    `add chain ${family} ${table} ${hook} { type filter hook ${hook} priority -310; }`,
    ...rules.map((rule) => `add rule ${family} ${table} ${hook} ${rule}`),
  ];
  const ports = (side: 'i' | 'o'): string[] => [
    `${side}ifgroup ${privatePortGroup} drop`,
    `${side}ifname "${tunnelPrefix}*" drop`,
  ];
  // With br_netfilter, a test's copy would share tracked connections with its original, and be subject to the host's NAT.
  const untracked = Object.values(bridgePrefixes).map((prefix) => `iifname "${prefix}*" notrack`);
  return [
    ...chain('bridge', 'input', ports('i')),
    ...chain('bridge', 'output', ports('o')),
    ...chain('inet', 'prerouting', untracked),
    ...(ends === null ? [] : chain('bridge', 'prerouting', [fromGuests(ends)])),
    ...(ends === null ? [] : chain('inet', 'input', fromStrangers(ends))),
  ];
}

export function removalScript(table: string): string[] {
  return tableFamilies.flatMap((family) => [
    `add table ${family} ${table}`,
    `delete table ${family} ${table}`,
  ]);
}

const versionOf = ({ own }: Ends): string => (isIPv6(own) ? 'ip6' : 'ip');

/** A guest whose bridge leads to the hosts could send with a member's address. */
function fromGuests(ends: Ends): string {
  const members = [ends.own, ...ends.peers].join(', ');
  const isForMember = `${versionOf(ends)} daddr { ${members} } udp dport ${tunnelPort}`;
  return `iifname "hf*" iifgroup != ${privatePortGroup} iifname != "${tunnelPrefix}*" ${isForMember} drop`;
}

/** The kernel listens on all addresses. A member's packet comes by the interface that leads to that member. */
function fromStrangers(ends: Ends): string[] {
  const ip = versionOf(ends);
  const isFromMember = [
    `udp sport ${sourcePorts.least}-${sourcePorts.most}`,
    `${ip} daddr ${ends.own} ${ip} saddr { ${ends.peers.join(', ')} }`,
    'fib saddr . iif oif exists',
  ].join(' ');
  return [
    ...(ends.peers.length === 0 ? [] : [`udp dport ${tunnelPort} ${isFromMember} accept`]),
    `udp dport ${tunnelPort} drop`,
  ];
}
