// The network interfaces of the daemon's network namespace, from `ip`. /sys is of no use here: it shows the namespace
// in which it was mounted.

import { runTool } from '../../platform/tool.ts';

export interface Link {
  readonly name: string;
  readonly index: number;
  /** Such as `veth` or `bond`; null for hardware. */
  readonly kind: string | null;
  readonly address: string;
  readonly mtu: number;
  /** It is switched on. */
  readonly isUp: boolean;
  /** The kernel expects it to pass frames. A driver that knows no carrier has the state UNKNOWN, which counts. */
  readonly isOperational: boolean;
  /** The bridge or bond of which this is a port. */
  readonly master: string | null;
  /** It is a port of a bridge, and neither its carrier nor STP keeps it from forwarding. */
  readonly isForwarding: boolean;
  /** It is a port of a bridge that treats frames to link-local addresses, such as LLDP, like all others. */
  readonly forwardsLinkLocal?: boolean;
  /** Only of a port that its bond uses now: how often it has lost its link. */
  readonly activeAfterFailures?: number;
  /** The interface of this namespace that carries its frames, as for a VLAN or a VXLAN. */
  readonly lower: string | null;
  /** The number of its interface group; absent for a group with a name, such as `default`. */
  readonly group?: number;
  /** The local address of a VXLAN. */
  readonly tunnelEnd?: string;
  /** The upper end of a VXLAN's range of UDP source ports. */
  readonly lastSourcePort?: number;
}

export interface Bridge extends Link {
  readonly filtersVlans: boolean;
  /** The VLAN that every new port joins; 0 for none. */
  readonly defaultVlan: number;
  /** The EtherType of its VLAN tags. */
  readonly tagType: number;
  /** It sends these IP versions through the host's firewall, even if other bridges do not. */
  readonly firewalledVersions?: readonly (4 | 6)[];
}

interface IpLink {
  readonly ifname?: string;
  readonly ifindex: number;
  readonly address?: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  readonly operstate?: string;
  readonly group?: string;
  readonly master?: string;
  readonly link?: string | null;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: {
      readonly vlan_filtering?: number;
      readonly vlan_default_pvid?: number;
      readonly vlan_protocol?: string;
      readonly link?: string;
      readonly local?: string;
      readonly local6?: string;
      readonly port_range?: { readonly high: number };
      readonly nf_call_iptables?: number;
      readonly nf_call_ip6tables?: number;
    };
    readonly info_slave_data?: {
      readonly state?: string;
      readonly group_fwd_mask?: string;
      readonly mii_status?: string;
      readonly link_failure_count?: number;
    };
  };
}

function linkOf(link: IpLink): Link | Bridge {
  const { info_kind: kind = null, info_data: data, info_slave_data: port } = link.linkinfo ?? {};
  const isUp = link.flags.includes('UP');
  const isActive = port?.state === 'ACTIVE' && port.mii_status !== 'DOWN';
  const tunnelEnd = data?.local ?? data?.local6;
  return {
    name: link.ifname ?? '',
    index: link.ifindex,
    kind,
    address: link.address ?? '',
    mtu: link.mtu,
    isUp,
    isOperational: isUp && (link.operstate === 'UP' || link.operstate === 'UNKNOWN'),
    master: link.master ?? null,
    isForwarding: port?.state === 'forwarding',
    forwardsLinkLocal: Number(port?.group_fwd_mask ?? 0) !== 0,
    ...(isActive && { activeAfterFailures: port.link_failure_count ?? 0 }),
    // For a veth, `link` is its peer.
    lower: kind === 'veth' ? null : (link.link ?? data?.link ?? null),
    ...(Number(link.group) > 0 && { group: Number(link.group) }),
    ...(tunnelEnd !== undefined && { tunnelEnd }),
    ...(data?.port_range && { lastSourcePort: data.port_range.high }),
    ...(kind === 'bridge' && {
      filtersVlans: data?.vlan_filtering === 1,
      defaultVlan: data?.vlan_default_pvid ?? 0,
      tagType: data?.vlan_protocol === '802.1ad' ? 0x88a8 : 0x8100,
      firewalledVersions: ([4, 6] as const).filter(
        (version) => (version === 4 ? data?.nf_call_iptables : data?.nf_call_ip6tables) === 1,
      ),
    }),
  };
}

export const isBridge = (link: Link): link is Bridge => link.kind === 'bridge';

/** `filter` has arguments of `ip link show`. */
export async function listLinks(...filter: string[]): Promise<Link[]> {
  const links = JSON.parse(await runTool('ip', ['-json', '-details', 'link', 'show', ...filter]));
  // Some versions print an empty object for each interface that the filter rejects.
  return (links as IpLink[]).filter(({ ifname }) => ifname !== undefined).map(linkOf);
}

export async function listBridges(): Promise<Bridge[]> {
  return (await listLinks('type', 'bridge')).filter(isBridge);
}

/** Rejects if there is no such interface. */
export async function findLink(name: string): Promise<Link> {
  const [link] = await listLinks('dev', name);
  if (link === undefined) throw new Error(`there is no interface ${name}`);
  return link;
}
