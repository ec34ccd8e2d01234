// The network interfaces of the daemon's network namespace, from `ip`. /sys is of no use here: it shows the namespace
// in which it was mounted.

import { runTool } from '../tool.ts';

export interface Link {
  readonly name: string;
  readonly mtu: number;
  readonly isUp: boolean;
  /** The bridge of which this is a port. */
  readonly master: string | null;
}

export interface Bridge extends Link {
  readonly filtersVlans: boolean;
  /** The VLAN that every new port joins; 0 for none. */
  readonly defaultVlan: number;
}

interface IpLink {
  readonly ifname?: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  readonly master?: string;
  readonly linkinfo?: {
    readonly info_data?: { readonly vlan_filtering?: number; readonly vlan_default_pvid?: number };
  };
}

async function show(...filter: string[]): Promise<IpLink[]> {
  const links = JSON.parse(await runTool('ip', ['-json', '-details', 'link', 'show', ...filter]));
  // Some versions print an empty object for each interface that the filter rejects.
  return (links as IpLink[]).filter(({ ifname }) => ifname !== undefined);
}

function linkOf({ ifname = '', mtu, flags, master }: IpLink): Link {
  return { name: ifname, mtu, isUp: flags.includes('UP'), master: master ?? null };
}

export async function listBridges(): Promise<Bridge[]> {
  return (await show('type', 'bridge')).map((link) => ({
    ...linkOf(link),
    filtersVlans: link.linkinfo?.info_data?.vlan_filtering === 1,
    defaultVlan: link.linkinfo?.info_data?.vlan_default_pvid ?? 0,
  }));
}

/** Rejects if there is no such interface. */
export async function findLink(name: string): Promise<Link> {
  const [link] = await show('dev', name);
  if (link === undefined) throw new Error(`there is no interface ${name}`);
  return linkOf(link);
}
