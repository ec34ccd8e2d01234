// A layout as files of systemd-networkd. See systemd.netdev(5) and systemd.network(5).

import { bondDefaults, linkCheckMs } from '../../model/network/bond-settings.ts';
import {
  bridgeVlans,
  type HostInterface,
  type HostLayout,
  hasAddress,
  macOf,
  masterOf,
  mtuOf,
  uppersOf,
} from '../../model/network/host-layout.ts';

/** The first file that matches an interface counts, so these come before those of netplan and of most people. */
export const filePrefix = '05-holdfast-';

type Line = string | false;
const section = (name: string, ...lines: Line[]): string =>
  `\n[${name}]\n${lines.flatMap((line) => (line === false ? [] : `${line}\n`)).join('')}`;
const opening = '# Written by Holdfast. Change it with `holdfast network apply`.\n';

/** The content of each file, by its name. */
export function networkdFiles(layout: HostLayout): Map<string, string> {
  const files = new Map<string, string>();
  for (const [name, it] of Object.entries(layout)) {
    if (it.type !== 'port')
      files.set(`${filePrefix}${name}.netdev`, opening + netdev(layout, name, it));
    files.set(`${filePrefix}${name}.network`, opening + network(layout, name, it));
  }
  return files;
}

function netdev(layout: HostLayout, name: string, it: HostInterface): string {
  const mac = it.type === 'vlan' ? null : macOf(layout, name);
  const lines = [`Name=${name}`, `Kind=${it.type}`, `MTUBytes=${mtuOf(layout, name)}`];
  const device = section('NetDev', ...lines, mac !== null && `MACAddress=${mac}`);
  if (it.type === 'vlan') return device + section('VLAN', `Id=${it.id}`);
  if (it.type === 'bond') {
    const { upDelayMs, downDelayMs, lacpRate } = { ...bondDefaults, ...it };
    const monitoring = [
      `MIIMonitorSec=${linkCheckMs}ms`,
      `UpDelaySec=${upDelayMs / 1000}s`,
      downDelayMs > 0 && `DownDelaySec=${downDelayMs / 1000}s`,
    ];
    const lacp =
      it.mode === '802.3ad' ? [`LACPTransmitRate=${lacpRate}`, 'TransmitHashPolicy=layer3+4'] : [];
    return device + section('Bond', `Mode=${it.mode}`, ...monitoring, ...lacp);
  }
  const filters = bridgeVlans(layout, name) !== null;
  return device + section('Bridge', 'STP=no', filters && 'VLANFiltering=yes');
}

function network(layout: HostLayout, name: string, it: HostInterface): string {
  const master = masterOf(layout, name);
  const above = layout[master ?? ''];
  const { addresses = [], gateways = [], routes = [], dns = [], dhcp = false } = it;
  const hasIpv6 = addresses.some((address) => address.includes(':'));
  const vlans = bridgeVlans(layout, name)?.own ?? bridgeVlans(layout, master ?? '')?.all;
  const tagged = uppersOf(layout, name).filter((upper) => layout[upper]?.type === 'vlan');
  return [
    section(
      'Match',
      it.type === 'port' && it.mac !== null ? `PermanentMACAddress=${it.mac}` : `Name=${name}`,
    ),
    // A boot does not wait for a cable: the host's other network may work.
    section(
      'Link',
      `MTUBytes=${mtuOf(layout, name)}`,
      `RequiredForOnline=${hasAddress(it) ? 'no-carrier' : 'no'}`,
    ),
    section(
      'Network',
      'ConfigureWithoutCarrier=yes',
      'IgnoreCarrierLoss=yes',
      // Guests on the bridge must neither reach the host by a link-local address, nor become its router.
      `LinkLocalAddressing=${hasIpv6 ? 'ipv6' : 'no'}`,
      'IPv6AcceptRA=no',
      'LLMNR=no',
      master !== undefined && `${above?.type === 'bond' ? 'Bond' : 'Bridge'}=${master}`,
      above?.type === 'bond' && above.primary === name && 'PrimarySlave=yes',
      ...tagged.map((upper) => `VLAN=${upper}`),
      dhcp && 'DHCP=ipv4',
      ...addresses.map((address) => `Address=${address}`),
      ...dns.map((server) => `DNS=${server}`),
    ),
    dhcp ? section('DHCPv4', 'ClientIdentifier=mac', 'UseHostname=no', 'SendRelease=no') : '',
    ...gateways.map((via) => section('Route', `Gateway=${via}`)),
    ...routes.map(({ to, via }) => section('Route', `Destination=${to}`, `Gateway=${via}`)),
    vlans === undefined ? '' : section('BridgeVLAN', 'PVID=1', 'EgressUntagged=1'),
    ...(vlans ?? []).map((range) => section('BridgeVLAN', `VLAN=${range}`)),
  ].join('');
}
