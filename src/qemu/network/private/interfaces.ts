// Creates and repairs the bridge and the tunnel of one private network, with `ip` and `bridge`.

import { writeFile } from 'node:fs/promises';
import { privateMtu, tunnelPort } from '../../../model/network/private-networks.ts';
import { runTool } from '../../../platform/tool.ts';
import type { Link } from '../links.ts';
import { type Ends, sourcePorts, tunnelPrefix } from './isolation.ts';

export const tunnelOf = (bridge: string): string => `${tunnelPrefix}${bridge.slice(3)}`;

const ip = (...args: (string | number)[]): Promise<string> =>
  runTool('ip', ['link', ...args.map(String)]);

export const deleteLink = (name: string): Promise<string> => ip('delete', 'dev', name);

/** The nftables rules are what isolates the host. These settings cover a flush of those while no daemon runs: an
 * interface without an address that filters by reverse path takes no IPv4 packet. */
async function deafen(name: string): Promise<void> {
  const settings = [`ipv4/conf/${name}/rp_filter`, `ipv6/conf/${name}/disable_ipv6`];
  // A host may have no IPv6, and a container's /proc/sys is read-only.
  for (const path of settings) await writeFile(`/proc/sys/net/${path}`, '1').catch(() => {});
  await ip('set', 'dev', name, 'addrgenmode', 'none').catch(() => {});
  await runTool('ip', ['address', 'flush', 'dev', name]);
}

/** Newer kernels also send from the upper end of `srcport`, so that must be a port which the peers accept. */
export async function createTunnel(name: string, group: number, vni: number, own: string) {
  await ip(
    ...['add', 'name', name, 'group', group, 'mtu', privateMtu, 'type', 'vxlan', 'id', vni],
    ...['local', own, 'dstport', tunnelPort, 'srcport', sourcePorts.least, sourcePorts.most],
  );
}

/** Whether a tunnel must be created anew. Linux cannot change its source ports, which release 0.6.0 let end at 1024. */
export function isOutdated({ tunnelEnd, lastSourcePort = 0 }: Link, ends: Ends | null): boolean {
  return tunnelEnd !== ends?.own || lastSourcePort > sourcePorts.most;
}

/** It is up from the start, or the host would report it as faulty for a moment. Snooping would lose multicast on a network
 * without a querier. */
export async function createBridge(name: string, group: number): Promise<void> {
  await ip(
    'add',
    'name',
    name,
    'up',
    'arp',
    'off',
    'group',
    group,
    'mtu',
    privateMtu,
    'type',
    'bridge',
    'mcast_snooping',
    0,
  );
}

/** Whether the interface is as `bringUp` leaves it. */
export function isReady(link: Link | undefined, master: string | null): boolean {
  return link?.isUp === true && link.mtu === privateMtu && link.master === master;
}

/** A tunnel joins its bridge and comes up in one step, so that the bridge never has a dead uplink. */
export async function bringUp(name: string, master: string | null): Promise<void> {
  await deafen(name);
  const place = master === null ? ['arp', 'off', 'nomaster'] : ['master', master];
  await ip('set', 'dev', name, 'mtu', privateMtu, ...place, 'up');
}

interface Entry {
  readonly mac: string;
  readonly ifname: string;
  readonly dst?: string;
}

/** The entry for frames whose destination the tunnel has not learnt, which go to every peer. */
const flooding = '00:00:00:00:00:00';

/** Also forgets what the tunnels have learnt of addresses that are no peer's any more. */
export async function setPeers(tunnels: readonly string[], { peers }: Ends): Promise<void> {
  const all = JSON.parse(await runTool('bridge', ['-json', 'fdb', 'show'])) as Entry[];
  const remote = all.filter(({ dst }) => dst !== undefined);
  const lines = tunnels.flatMap((tunnel) => {
    const entries = remote.filter(({ ifname }) => ifname === tunnel);
    const has = (peer: string) => entries.some(({ mac, dst }) => mac === flooding && dst === peer);
    return [
      ...peers.filter((it) => !has(it)).map((it) => `append ${flooding} dev ${tunnel} dst ${it}`),
      ...entries
        .filter(({ dst = '' }) => !peers.includes(dst))
        .map(({ mac, dst }) => `del ${mac} dev ${tunnel} dst ${dst}`),
    ];
  });
  if (lines.length === 0) return;
  const input = lines.map((line) => `fdb ${line}\n`).join('');
  await runTool('bridge', ['-force', '-batch', '-'], { input });
}
