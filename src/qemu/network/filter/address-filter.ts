// The nftables chains of a card's address filter. A frame that the card may send returns from them, and any other is
// dropped. See "The address filter" in docs/internals/protocols/packet-filter.md.

import type { PortRules } from '../../../model/vm/port-rules.ts';
import {
  anyAddress,
  checked,
  families,
  macPattern,
  matching,
  rangesOf,
  type Span,
} from './syntax.ts';
import { chain, type TableObject } from './table.ts';

/** The target address of a neighbour solicitation or advertisement, for which nft has no name before 1.0.9. */
const ndTarget = '@th,64,128';

export const addressFilterChains: readonly TableObject[] = [
  // STP and LLDP, also in Cisco's form: a switch that sees one may shut down the host's port.
  chain('no_switch', [
    'ether daddr 01:80:c2:00:00:00-01:80:c2:00:00:ff drop',
    'ether daddr 01:00:0c:00:00:00-01:00:0c:ff:ff:ff drop',
  ]),
  // Clients and relays take an answer from any port.
  chain('no_dhcp_server', ['udp dport { 68, 546 } drop', 'udp sport { 67, 547 } drop']),
  chain('no_router', [
    'icmp type { redirect, router-advertisement } drop',
    'icmpv6 type { nd-router-advert, nd-redirect } drop',
  ]),
  // What a guest sends before it has an address, and the RARP frame with which QEMU announces it.
  chain('without_address', [
    'ip saddr 0.0.0.0 ip daddr 255.255.255.255 udp sport 68 udp dport 67 return',
    'ip6 saddr :: icmpv6 type { mld-listener-report, mld2-listener-report, nd-router-solicit } return',
    'ether type 0x8035 return',
    'drop',
  ]),
];

/** RFC 4291, appendix A. */
function linkLocalOf(mac: string): string {
  const [a = 0, b, c, d, e, f] = Buffer.from(mac.replaceAll(':', ''), 'hex');
  const bytes = Buffer.from([a ^ 2, b ?? 0, c ?? 0, 0xff, 0xfe, d ?? 0, e ?? 0, f ?? 0]);
  return `fe80::${bytes.toString('hex').replace(/(.{4})(?!$)/g, '$1:')}`;
}

function asNumbers({ first, last }: Span): string {
  return [...new Set([first, last])].map((value) => `0x${value.toString(16)}`).join('-');
}

/** `tap`'s chain for the frames that claim an IPv6 address. */
function claimChain(name: string, ranges: readonly Span[]): TableObject {
  return chain(name, [...ranges.map((range) => `${ndTarget} ${asNumbers(range)} return`), 'drop']);
}

/** The first chain has the given name. */
export function addressFilterOf(name: string, mac: string, rules: PortRules): TableObject[] {
  const { filter, addresses = [], floating = [], allow = [] } = rules;
  const macs = [
    ...new Set([checked(mac, macPattern), ...floating.filter((one) => macPattern.test(one))]),
  ];
  const ofMac = [
    ...['ether saddr', 'arp saddr ether'].map(
      (field) => `${macs.map((one) => `${field} != ${one}`).join(' ')} drop`,
    ),
    'ether daddr & 01:00:00:00:00:00 != 00:00:00:00:00:00 jump no_switch',
    ...(allow.includes('dhcp-server') ? [] : ['meta l4proto udp jump no_dhcp_server']),
    ...(allow.includes('router') ? [] : ['meta l4proto != tcp jump no_router']),
  ];
  if (filter === 'mac') return [chain(name, ofMac)];
  const own = [
    ...addresses,
    ...floating.filter((one) => !macPattern.test(one)),
    ...macs.map(linkLocalOf),
  ];
  const [v4 = [], v6 = []] = families.map((family) => rangesOf(own, family));
  const [anyV4, anyV6] = [anyAddress(v4, families[0]), anyAddress(v6, families[1])];
  const ofIpv4 = [
    ...matching('ip saddr', anyV4),
    ...matching('arp saddr ip', anyV4),
    ...matching('arp daddr ip', anyV4).map((match) => `arp saddr ip 0.0.0.0 ${match}`),
  ].map((match) => `${match} return`);
  const ofIpv6 = [
    `icmpv6 type nd-neighbor-advert jump ${name}_claim`,
    ...matching('ip6 saddr', anyV6).map((match) => `${match} return`),
    `ip6 saddr :: icmpv6 type nd-neighbor-solicit goto ${name}_claim`,
  ];
  // A neighbour solicitation binds its source address to the sender, as ARP does.
  const forwarded = [
    'icmpv6 type 133-137 goto without_address',
    ...families.map(({ header }) => `meta protocol ${header} return`),
  ];
  return [
    chain(name, [
      ...ofMac,
      ...ofIpv4,
      ...ofIpv6,
      ...(allow.includes('router') ? forwarded : []),
      'goto without_address',
    ]),
    claimChain(`${name}_claim`, v6),
  ];
}
