// This machine's interfaces, addresses and routes, as the kernel has them. Nothing here sends a packet.

import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { runTool } from '../../platform/tool.ts';

/** An entry of `ip -json -details address`. */
export interface IpInterface {
  readonly ifname: string;
  readonly flags: readonly string[];
  readonly mtu: number;
  readonly master?: string;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: { readonly stp_state?: number };
  };
  readonly addr_info?: readonly IpAddress[];
}

interface IpAddress {
  readonly family: string;
  readonly local: string;
  readonly scope: string;
  /** It has a lifetime, as from DHCP. */
  readonly dynamic?: boolean;
  readonly secondary?: boolean;
  readonly temporary?: boolean;
  readonly deprecated?: boolean;
}

/** An entry of `ip -json route`. */
interface IpRoute {
  readonly dev?: string;
  readonly prefsrc?: string;
  readonly metric?: number;
  readonly nexthops?: readonly { readonly dev: string }[];
  readonly metrics?: readonly { readonly mtu?: number }[];
}

export interface MachineNetwork {
  readonly interfaces: readonly IpInterface[];
  readonly defaultRoutes: Readonly<Record<Family, readonly IpRoute[]>>;
}

type Family = 'inet' | 'inet6';

export interface OwnAddress {
  readonly address: string;
  readonly device: string;
  readonly isDynamic: boolean;
}

export interface AddressChoice {
  /** The best addresses for a first host. More than one: a person must choose. */
  readonly best: readonly OwnAddress[];
  /** Usable addresses of the same family on other interfaces, such as one of a storage network. */
  readonly others: readonly OwnAddress[];
}

/** Bridges that container and VM managers create for networks within one machine, and those of private networks. */
export const machineLocal =
  /^(docker\d|br-[0-9a-f]{12}$|virbr\d|lxcbr\d|lxdbr\d|incusbr\d|podman\d|cni|hf[nt][0-9a-f]{12}$)/;

async function ip<Entry>(...args: string[]): Promise<Entry[]> {
  return JSON.parse((await runTool('ip', ['-json', ...args])).trim() || '[]') as Entry[];
}

export async function readMachineNetwork(): Promise<MachineNetwork> {
  const [interfaces, inet, inet6] = await Promise.all([
    ip<IpInterface>('-details', 'address'),
    ip<IpRoute>('-4', 'route', 'show', 'default'),
    ip<IpRoute>('-6', 'route', 'show', 'default').catch(() => []), // IPv6 may be disabled
  ]);
  return { interfaces, defaultRoutes: { inet, inet6 } };
}

/** Prefers the interface of the default route, and IPv4 to IPv6. */
export function chooseAddress(network: MachineNetwork): AddressChoice {
  const choices = (['inet', 'inet6'] as const).map((family): AddressChoice => {
    const usable = usableAddresses(network.interfaces, family);
    const routed = onDefaultRoute(usable, network.defaultRoutes[family]);
    const best = routed.length > 0 ? routed : usable;
    const others = usable.filter(({ device }) => best.every((one) => one.device !== device));
    return { best, others };
  });
  const none = { best: [], others: [] };
  return choices.find(({ best }) => best.length > 0) ?? none;
}

function onDefaultRoute(usable: readonly OwnAddress[], routes: readonly IpRoute[]): OwnAddress[] {
  const served = (route: IpRoute): OwnAddress[] => {
    const preferred = usable.filter(({ address }) => address === route.prefsrc);
    const devices = [route, ...(route.nexthops ?? [])].map(({ dev }) => dev);
    return preferred.length > 0
      ? preferred
      : usable.filter(({ device }) => devices.includes(device));
  };
  const live = routes.filter((route) => served(route).length > 0);
  const lowest = Math.min(...live.map(({ metric = 0 }) => metric));
  return [...new Set(live.filter(({ metric = 0 }) => metric === lowest).flatMap(served))];
}

/** Leaves out what other machines cannot reach, and what may move or expire: floating and privacy addresses. */
function usableAddresses(interfaces: readonly IpInterface[], family: Family): OwnAddress[] {
  return interfaces
    .filter(({ flags, ifname }) => flags.includes('LOWER_UP') && !machineLocal.test(ifname))
    .flatMap(({ ifname, addr_info = [] }) =>
      addr_info
        .filter((one) => one.family === family && one.scope === 'global')
        .filter(({ secondary, temporary, deprecated }) => !secondary && !temporary && !deprecated)
        .map((one) => ownAddress(ifname, one)),
    );
}

function ownAddress(device: string, { local, dynamic }: IpAddress): OwnAddress {
  return { address: local, device, isDynamic: dynamic === true };
}

export function findOwnAddress({ interfaces }: MachineNetwork, address: string): OwnAddress | null {
  for (const { ifname, addr_info = [] } of interfaces) {
    const found = addr_info.find(({ local }) => local === address);
    if (found !== undefined) return ownAddress(ifname, found);
  }
  return null;
}

/** Returns the address from which this machine reaches `host`; rejects if it has no route. Connecting a UDP socket only
 * looks the route up. */
export async function sourceAddress(host: string): Promise<string> {
  const { address, family } = await lookup(host);
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
  try {
    socket.connect(1, address);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}

/** Returns the interface and the MTU of the route to an IP address, or null if there is no route. */
export async function routeTo(
  { interfaces }: MachineNetwork,
  address: string,
): Promise<{ readonly device: string; readonly mtu: number } | null> {
  const [route] = await ip<IpRoute>('route', 'get', address).catch(() => []);
  const link = interfaces.find(({ ifname }) => ifname === route?.dev);
  if (link === undefined) return null;
  return { device: link.ifname, mtu: route?.metrics?.find(({ mtu }) => mtu)?.mtu ?? link.mtu };
}

/** Returns a stable address in place of an IPv6 privacy address, which the kernel prefers as a source but replaces
 * within a day. */
export function stableAddress({ interfaces }: MachineNetwork, source: string): string {
  const link = interfaces.find(({ addr_info = [] }) =>
    addr_info.some(({ local, temporary }) => local === source && temporary),
  );
  const stable = usableAddresses(link === undefined ? [] : [link], 'inet6');
  const network = (address: string): string => address.split(':').slice(0, 2).join(':');
  return stable.find(({ address }) => network(address) === network(source))?.address ?? source;
}
