// The network that the kernel has now, as a layout, with what a layout cannot say about it.

import {
  type BondSettings,
  bondDefaults,
  bondModes,
  linkCheckMs,
  maxBondDelayMs,
} from '../../model/network/bond-settings.ts';
import {
  type Addressing,
  type HostInterface,
  type HostLayout,
  isInterfaceName,
} from '../../model/network/host-layout.ts';
import type { HostLink } from '../../model/network/host-report.ts';
import { ipVersion } from '../../model/network/ip.ts';
import { vlanRanges } from '../../model/network/vlan-ranges.ts';
import { type IpLink, isPort, linkStateOf, readLinks, readPorts, toolJson } from './ports.ts';

/** An entry of `ip -json route show table all`. */
interface IpRoute {
  readonly dst: string;
  readonly dev?: string;
  readonly gateway?: string;
  readonly protocol?: string;
  readonly table?: string;
  readonly metric?: number;
  readonly nexthops?: readonly { readonly dev: string }[];
}

/** An entry of `bridge -json -compressvlans vlan show`. */
interface PortVlans {
  readonly ifname: string;
  readonly vlans: readonly { vlan: number; vlanEnd?: number; flags?: readonly string[] }[];
}

export interface KernelNetwork {
  readonly links: readonly IpLink[];
  readonly ports: Awaited<ReturnType<typeof readPorts>>;
  readonly routes: readonly IpRoute[];
  readonly vlans: readonly PortVlans[];
}

export interface LiveNetwork {
  readonly links: readonly Omit<HostLink, 'managedBy'>[];
  readonly layout: HostLayout;
  readonly gateways: readonly string[];
}

/** The cluster address lives for 2 s at a time, and belongs to no host. */
const floatingSeconds = 5;

export async function readLiveNetwork(): Promise<LiveNetwork> {
  const links = await readLinks();
  const routesOf = (version: string): Promise<IpRoute[]> =>
    toolJson<IpRoute[]>('ip', '-json', version, 'route', 'show', 'table', 'all');
  const filters = links.some((it) => it.linkinfo?.info_data?.vlan_filtering === 1);
  return liveNetworkOf({
    links,
    ports: await readPorts(links),
    routes: [...(await routesOf('-4')), ...(await routesOf('-6').catch(() => []))], // IPv6 may be off
    vlans: filters ? await toolJson('bridge', '-json', '-compressvlans', 'vlan', 'show') : [],
  });
}

export function liveNetworkOf(kernel: KernelNetwork): LiveNetwork {
  const layout: Record<string, HostInterface> = {};
  const links = kernel.links.map((link) => {
    const { ifname: name, mtu, max_mtu: maxMtu = 0, master = null } = link;
    const it = interfaceOf(kernel, link);
    if (it !== null) layout[name] = { ...it, mtu, ...addressingOf(kernel, link) };
    const port = kernel.ports.find((one) => one.name === name);
    return {
      ...{ name, mac: null, speedMbps: null, neighbour: null, link: linkStateOf(link), ...port },
      type: it?.type ?? ('other' as const),
      master,
      lower: link.linkinfo?.info_kind === 'veth' ? null : (link.link ?? null),
      mtu,
      maxMtu: maxMtu > 0 ? maxMtu : null,
      addresses: addressesOf(link).map(({ local, prefixlen }) => `${local}/${prefixlen}`),
      vlans: it?.type === 'bridge' ? (it.vlans ?? []) : [],
      ...(it?.type === 'bond' && bondStateOf(link)),
      extras: [...extrasOf(kernel, link)],
    };
  });
  const gateways = plainRoutes(kernel).flatMap(({ dst, gateway }) =>
    dst === 'default' ? gateway : [],
  );
  return { links, layout, gateways: [...new Set(gateways)] };
}

function typeOf(link: IpLink): HostInterface['type'] | null {
  if (!isInterfaceName(link.ifname)) return null;
  if (isPort(link)) return 'port';
  const kind = link.linkinfo?.info_kind;
  return kind === 'bond' || kind === 'bridge' || kind === 'vlan' ? kind : null;
}

const membersOf = ({ links }: KernelNetwork, { ifname }: IpLink): IpLink[] =>
  links.filter(({ master }) => master === ifname);

function interfaceOf(kernel: KernelNetwork, link: IpLink): HostInterface | null {
  const type = typeOf(link);
  const data = link.linkinfo?.info_data ?? {};
  const members = membersOf(kernel, link).filter((member) => typeOf(member) !== null);
  const names = members.map(({ ifname }) => ifname);
  if (type === 'port')
    return { type, mac: kernel.ports.find(({ name }) => name === link.ifname)?.mac ?? null };
  if (type === 'vlan') return link.link ? { type, on: link.link, id: data.id ?? 0 } : null;
  if (type === 'bond') return { type, ports: names, ...bondSettingsOf(link) };
  if (type === null) return null;
  const [uplink] = names;
  const tagged = vlansOf(kernel, uplink).map(
    ({ vlan, vlanEnd = vlan }) => `${Math.max(vlan, 2)}-${vlanEnd}`,
  );
  return {
    type,
    ...(uplink && { uplink }),
    ...(data.vlan_filtering === 1 && { vlans: vlanRanges(tagged) }),
  };
}

/** The nearest settings that a layout can have, without those at their defaults. */
function bondSettingsOf({ linkinfo }: IpLink): BondSettings {
  const {
    mode,
    primary,
    miimon,
    updelay = 0,
    downdelay = 0,
    ad_lacp_rate: rate,
  } = linkinfo?.info_data ?? {};
  const delay = (key: keyof typeof maxBondDelayMs, kernelMs: number): Partial<BondSettings> => {
    const delayMs = Math.min(Math.ceil(kernelMs / linkCheckMs) * linkCheckMs, maxBondDelayMs[key]);
    // Only a bond that looks at its links has delays.
    return miimon && delayMs !== bondDefaults[key] ? { [key]: delayMs } : {};
  };
  const delays = { ...delay('upDelayMs', updelay), ...delay('downDelayMs', downdelay) };
  if (mode === '802.3ad') return { mode, ...delays, ...(rate === 'slow' && { lacpRate: rate }) };
  return { mode: 'active-backup', ...(primary && { primary }), ...delays };
}

function bondStateOf(link: IpLink): Pick<HostLink, 'bond'> {
  const { mode, active_slave: activePort } = link.linkinfo?.info_data ?? {};
  const settings = bondSettingsOf(link);
  return mode === settings.mode ? { bond: { ...settings, ...(activePort && { activePort }) } } : {};
}

const vlansOf = ({ vlans }: KernelNetwork, port: string | undefined): PortVlans['vlans'] =>
  vlans.find(({ ifname }) => ifname === port)?.vlans ?? [];

function addressesOf({ addr_info: all = [] }: IpLink): NonNullable<IpLink['addr_info']> {
  return all.filter(({ family, scope, valid_life_time: seconds = Infinity }) => {
    return (family === 'inet' || scope === 'global') && seconds > floatingSeconds;
  });
}

/** Without those that follow from an address, or that a server has announced. */
function routesOf({ routes }: KernelNetwork, { ifname }: IpLink): IpRoute[] {
  return routes.filter(
    ({ dev, nexthops, protocol = 'boot', table }) =>
      (dev === ifname || nexthops?.some((hop) => hop.dev === ifname)) &&
      table !== 'local' &&
      !['kernel', 'dhcp', 'ra'].includes(protocol),
  );
}

/** The routes that a layout can express: for each destination in the main table, the router that is in use. */
function plainRoutes({ routes }: KernelNetwork): (IpRoute & { readonly gateway: string })[] {
  const best = new Map<string, IpRoute & { readonly gateway: string }>();
  for (const route of routes) {
    if (route.gateway === undefined || route.table !== undefined) continue;
    const key = `${route.dst} ${ipVersion(route.gateway)}`;
    const isBetter = !best.has(key) || (route.metric ?? 0) < (best.get(key)?.metric ?? 0);
    if (isBetter) best.set(key, route as IpRoute & { gateway: string });
  }
  return [...best.values()];
}

function addressingOf(kernel: KernelNetwork, link: IpLink): Addressing {
  const all = addressesOf(link);
  const addresses = all.filter((it) => !it.dynamic).map((it) => `${it.local}/${it.prefixlen}`);
  const dhcp = all.some(({ dynamic, family }) => dynamic && family === 'inet');
  // dhclient does not mark its routes.
  const own = new Set(dhcp && addresses.length === 0 ? [] : routesOf(kernel, link));
  const plain = plainRoutes(kernel).filter((route) => own.has(route));
  const gateways = plain.flatMap(({ dst, gateway }) => (dst === 'default' ? gateway : []));
  const routes = plain.flatMap(({ dst: to, gateway: via }) =>
    to === 'default' ? [] : { to, via },
  );
  const lists = Object.entries({ addresses, gateways, routes }).filter(
    ([, list]) => list.length > 0,
  );
  return { ...Object.fromEntries(lists), ...(dhcp && { dhcp }) };
}

function* extrasOf(kernel: KernelNetwork, link: IpLink): Generator<string> {
  const type = typeOf(link);
  const data = link.linkinfo?.info_data ?? {};
  if (type === 'bond') {
    if (!bondModes.some((mode) => mode === data.mode)) yield `the mode ${data.mode}`;
    if (data.arp_interval) yield 'ARP monitoring';
  }
  if (type === 'bridge') {
    const members = membersOf(kernel, link).map(({ ifname }) => ifname);
    const uplink = membersOf(kernel, link).find((member) => typeOf(member) !== null)?.ifname;
    for (const member of members) if (member !== uplink) yield `the further port ${member}`;
    if (data.stp_state) yield 'STP';
    for (const { vlan, flags = [] } of vlansOf(kernel, uplink))
      if (vlan !== 1 && flags.length > 0) yield `VLAN ${vlan} without a tag`;
  }
  if (type === 'vlan' && data.protocol === '802.1ad') yield 'tags of 802.1ad';
  if (addressesOf(link).some(({ dynamic, family }) => dynamic && family === 'inet6'))
    yield 'an IPv6 address from a router';
  const plain = new Set<IpRoute>(plainRoutes(kernel));
  for (const { dst, gateway, table } of routesOf(kernel, link).filter((it) => !plain.has(it)))
    yield `the route to ${dst}${gateway ? ` via ${gateway}` : ''}${table ? ` in table ${table}` : ''}`;
}
