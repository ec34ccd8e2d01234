// Decides which addresses are those of a guest's bridged cards. Only the host's own ARP table counts as proof, and not what
// the guest or a user says. The tables come from /proc, because starting `ip` for each check would cost far more.

import { readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { inSameSubnet } from '../../model/network/ip.ts';
import { hasVlan } from '../../model/network/vlan-ranges.ts';
import type { BridgeNic } from '../../model/vm/nic.ts';
import { mayBeGuestAddress } from '../../model/vm/service-checks.ts';
import type { LinkAddress } from '../../platform/linux/link-socket.ts';
import { runTool } from '../../platform/tool.ts';

const ATF_COM = 2;
const ATF_PERM = 4;

export interface Neighbour extends LinkAddress {
  readonly mac: string;
}

export interface HostNetwork {
  readonly own: readonly (LinkAddress & { readonly prefixLength: number })[];
  readonly vlans: readonly {
    readonly device: string;
    readonly id: number;
    readonly parent: string;
  }[];
  readonly neighbours: readonly (Neighbour & { readonly isStatic: boolean })[];
}

async function rowsOf(path: string): Promise<string[][]> {
  return (await readFile(path, 'utf8')).split('\n').map((line) => line.split(/[\s|]+/));
}

export async function readNeighbours(): Promise<HostNetwork['neighbours']> {
  return (await rowsOf('/proc/net/arp')).flatMap(
    ([address = '', , flags, mac = '', , device = '']) =>
      Number(flags) & ATF_COM
        ? { address, mac, device, isStatic: (Number(flags) & ATF_PERM) !== 0 }
        : [],
  );
}

export async function readHostNetwork(): Promise<HostNetwork> {
  const own = Object.entries(networkInterfaces()).flatMap(([label, addresses = []]) =>
    addresses
      .filter(({ family }) => family === 'IPv4')
      .map(({ address, cidr }) => ({
        device: label.replace(/:.*/, ''),
        address,
        prefixLength: Number(cidr?.split('/')[1] ?? 32),
      })),
  );
  const rows = await rowsOf('/proc/net/vlan/config').catch(() => []);
  const vlans = rows.map(([device = '', id, parent = '']) => ({ device, id: Number(id), parent }));
  return { own, vlans, neighbours: await readNeighbours() };
}

interface BridgePort {
  readonly ifname: string;
  readonly vlans?: readonly { readonly vlan: number; readonly flags?: readonly string[] }[];
}

/** The VLAN of which the bridge's own interface is an untagged member, if any. */
export async function readOwnVlans(bridge: string): Promise<HostNetwork['vlans']> {
  const json = await runTool('bridge', ['-json', 'vlan', 'show', 'dev', bridge]);
  const { vlans = [] } =
    (JSON.parse(json) as BridgePort[]).find((it) => it.ifname === bridge) ?? {};
  return vlans
    .filter(({ flags }) => flags?.includes('PVID'))
    .map(({ vlan }) => ({ device: bridge, id: vlan, parent: bridge }));
}

/** The host's addresses on the card's segment. In another VLAN, its MAC address may be another machine's. */
export function subnetsOf(
  { bridge, vlan, vlans: trunk }: BridgeNic,
  { own, vlans }: HostNetwork,
): HostNetwork['own'] {
  if ((vlan ?? trunk) === undefined) return own.filter(({ device }) => device === bridge);
  const members = vlans.filter(
    ({ id, parent }) => parent === bridge && (id === vlan || hasVlan(trunk ?? [], id)),
  );
  return own.filter(({ device }) => members.some((member) => member.device === device));
}

/** The entries that the ARP table would have if these addresses were the card's. The others cannot be. */
export function candidatesOf(
  nic: BridgeNic,
  addresses: readonly string[],
  network: HostNetwork,
): Neighbour[] {
  const subnets = subnetsOf(nic, network);
  return [...new Set(addresses)].filter(mayBeGuestAddress).flatMap((address) => {
    if (network.own.some((own) => own.address === address)) return [];
    const subnet = subnets.find((own) => inSameSubnet(own.address, address, own.prefixLength));
    return subnet === undefined ? [] : { device: subnet.device, address, mac: nic.mac };
  });
}

export function entryOf<Entry extends LinkAddress>(
  { device, address }: LinkAddress,
  table: readonly Entry[],
): Entry | undefined {
  return table.find((entry) => entry.device === device && entry.address === address);
}

export function isConfirmed(candidate: Neighbour, table: readonly Neighbour[]): boolean {
  return entryOf(candidate, table)?.mac === candidate.mac;
}

/** Has the kernel send an ARP request, and nothing else. */
export async function solicit({ device, address }: LinkAddress): Promise<void> {
  await runTool('ip', ['neigh', 'replace', address, 'dev', device, 'nud', 'none', 'use']);
}
