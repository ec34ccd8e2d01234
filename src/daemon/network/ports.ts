// The machine's interfaces as the kernel has them, and what is at the other end of its ports.

import { readFile } from 'node:fs/promises';
import type { HostLink } from '../../model/network/host-report.ts';
import { printable } from '../../model/text/printable.ts';
import { runTool } from '../../platform/tool.ts';

/** An entry of `ip -json -details address`. */
export interface IpLink {
  readonly ifname: string;
  readonly ifindex: number;
  readonly link_type: string;
  readonly flags: readonly string[];
  readonly mtu: number;
  readonly max_mtu?: number;
  readonly address?: string;
  /** Only if it differs from `address`. */
  readonly permaddr?: string;
  readonly master?: string;
  readonly link?: string | null;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: {
      readonly id?: number;
      readonly protocol?: string;
      readonly mode?: string;
      readonly arp_interval?: number;
      readonly primary?: string;
      readonly active_slave?: string;
      readonly miimon?: number;
      readonly updelay?: number;
      readonly downdelay?: number;
      readonly ad_lacp_rate?: string;
      readonly stp_state?: number;
      readonly vlan_filtering?: number;
    };
  };
  readonly addr_info?: readonly {
    readonly family: string;
    readonly local: string;
    readonly prefixlen: number;
    readonly scope: string;
    readonly dynamic?: boolean;
    readonly valid_life_time?: number;
  }[];
}

export type Port = Pick<HostLink, 'name' | 'mac' | 'link' | 'speedMbps' | 'neighbour'>;

interface LldpInterface {
  readonly name: string;
  readonly chassis?: readonly Partial<Record<'name' | 'id', readonly { value?: string }[]>>[];
  readonly port?: readonly Partial<
    Record<'descr' | 'id', readonly { type?: string; value?: string }[]>
  >[];
}

/** `ip` needs well under a second, but must not fail a change on a host that is short of CPU time. */
export const patience = { timeoutMs: 30_000 } as const;

export async function toolJson<Result>(program: string, ...args: string[]): Promise<Result> {
  return JSON.parse((await runTool(program, args, patience)).trim() || '[]') as Result;
}

/** Without the loopback interface, and without the taps and bridges that Holdfast makes for guests. */
export async function readLinks(): Promise<IpLink[]> {
  const links = await toolJson<IpLink[]>('ip', '-json', '-details', 'address');
  return links.filter(({ ifname }) => ifname !== 'lo' && !ifname.startsWith('hf'));
}

/** A veth that leads into a container of this machine has its name from that container's manager. */
export function isPort({ ifname, link_type, linkinfo }: IpLink): boolean {
  const kind = linkinfo?.info_kind;
  const isOwnVeth = kind === 'veth' && !/^(veth|v[be]-|fw(pr|ln)\d)/.test(ifname);
  return link_type === 'ether' && (kind === undefined || isOwnVeth);
}

export function linkStateOf({ flags }: IpLink): HostLink['link'] {
  return flags.includes('UP') ? (flags.includes('LOWER_UP') ? 'up' : 'down') : 'off';
}

/** The Ethernet ports among these interfaces, or among all of the machine's. */
export async function readPorts(links?: readonly IpLink[]): Promise<Port[]> {
  const neighbours = await readNeighbours();
  const portOf = async (link: IpLink): Promise<Port> => {
    const { ifname: name, ifindex, permaddr, address = null, linkinfo } = link;
    const read = (file: string): Promise<number> =>
      readFile(`/sys/class/net/${name}/${file}`, 'utf8').then(Number, () => Number.NaN);
    // /sys shows the network namespace in which it was mounted.
    const isSame = (await read('ifindex')) === ifindex;
    const speed = isSame ? await read('speed') : 0;
    const isBurntIn =
      isSame && (await read('addr_assign_type')) !== 1 && linkinfo?.info_kind === undefined;
    const mac = permaddr ?? (isBurntIn ? address : null);
    const neighbour = neighbours.get(name) ?? null;
    return { name, mac, link: linkStateOf(link), speedMbps: speed > 0 ? speed : null, neighbour };
  };
  const ports = await Promise.all((links ?? (await readLinks())).filter(isPort).map(portOf));
  // Some cards give all their ports one address.
  const isShared = ({ name, mac }: Port): boolean =>
    ports.some((it) => it.mac === mac && it.name !== name);
  return ports.map((port) => (isShared(port) ? { ...port, mac: null } : port));
}

/** From lldpd; none if that is not installed. */
async function readNeighbours(): Promise<Map<string, Port['neighbour']>> {
  type Reply = { readonly lldp?: readonly { readonly interface?: readonly LldpInterface[] }[] };
  const reply = await toolJson<Reply>('lldpcli', '-f', 'json0', 'show', 'neighbors').catch(
    (): Reply => ({}),
  );
  const shown = (text = '?'): string => printable(text).slice(0, 64);
  return new Map(
    (reply.lldp?.[0]?.interface ?? []).map(({ name, chassis, port }) => {
      const [id] = port?.[0]?.id ?? [];
      const portName = id?.type === 'mac' ? (port?.[0]?.descr?.[0] ?? id) : id;
      const switchName = chassis?.[0]?.name?.[0] ?? chassis?.[0]?.id?.[0];
      return [name, { name: shown(switchName?.value), port: shown(portName?.value) }];
    }),
  );
}
