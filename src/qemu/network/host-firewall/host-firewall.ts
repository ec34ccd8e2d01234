// Finds out whether the host's own firewall drops the traffic of its bridges. It only reads. A probe could not tell: it
// would have to know the addresses and ports that the guests use, and that the firewall may accept.

import { readFileSync } from 'node:fs';
import type { NetworkFault } from '../../../model/network/guest-networks.ts';
import { valueOr } from '../../../model/primitives/value-or.ts';
import { runTool } from '../../../platform/tool.ts';
import type { Bridge } from '../links.ts';
import { dropsOf, type ForwardChain, type IpVersion } from './chains.ts';
import { iptablesChains } from './iptables-rules.ts';
import { isForward, type Listed, nftChains } from './nft-rules.ts';

const ipVersions = [4, 6] as const;
export const iptablesOf = { 4: 'iptables', 6: 'ip6tables' } as const;
/** A longer listing would stall the daemon, and is not judged. */
const maxListingBytes = 2 * 1024 * 1024;

function procText(path: string): string {
  return valueOr(() => readFileSync(`/proc/${path}`, 'utf8').trim(), '');
}

/** The settings of `br_netfilter`. */
export interface Bridging {
  /** The firewall sees these on all bridges. */
  readonly ipVersions: readonly IpVersion[];
  /** It also sees the frames of VLANs, and as coming from the bridge. */
  readonly seesVlans: boolean;
}

/** Null if the module is not loaded. */
export function readBridging(): Bridging | null {
  const setting = (name: string): string => procText(`sys/net/bridge/bridge-nf-${name}`);
  if (setting('call-iptables') === '') return null;
  return {
    ipVersions: ipVersions.filter((version) => setting(`call-${iptablesOf[version]}`) === '1'),
    seesVlans: setting('filter-vlan-tagged') === '1' && setting('pass-vlan-input-dev') === '0',
  };
}

export function seenVersions(bridge: Bridge, bridging: Bridging | null): IpVersion[] {
  if (bridging === null) return [];
  const seen = [...bridging.ipVersions, ...(bridge.firewalledVersions ?? [])];
  return ipVersions.filter((version) => seen.includes(version));
}

/** The IP versions that have rules of the iptables from before nftables. */
export function legacyVersions(): IpVersion[] {
  const names = { 4: 'ip_tables_names', 6: 'ip6_tables_names' };
  return ipVersions.filter((version) => /^filter$/m.test(procText(`net/${names[version]}`)));
}

async function listing(program: string, ...args: string[]): Promise<string> {
  const text = await runTool(program, args);
  return text.length > maxListingBytes ? '' : text;
}

async function nftList(...what: string[]): Promise<Listed[]> {
  const text = await listing('nft', '--json', '--terse', 'list', ...what);
  return text === '' ? [] : (JSON.parse(text) as { nftables: Listed[] }).nftables;
}

async function saved(version: IpVersion, backEnd: 'nft' | 'legacy'): Promise<ForwardChain[]> {
  const text = await listing(`${iptablesOf[version]}-${backEnd}-save`, '-t', 'filter');
  return iptablesChains(text, backEnd === 'nft' ? 'iptables' : 'iptables-legacy', version);
}

async function chainsOfTable(family: string, name: string): Promise<ForwardChain[]> {
  // nft reads its arguments as a script.
  if (!/^[a-z_][\w./-]*$/i.test(name)) return [];
  const listed = await nftList('table', family, name);
  const own = nftChains(listed);
  const hasExtensions = listed.some(({ rule }) => rule?.expr.some((one) => 'xt' in one));
  if (name !== 'filter' || family === 'inet' || !hasExtensions || own.length === 0) return own;
  const ofIptables = await saved(family === 'ip' ? 4 : 6, 'nft').catch(() => []);
  return ofIptables.length > 0 ? ofIptables : own;
}

/** What cannot be read is left out, so it counts as accepting. */
export async function readForwardChains(): Promise<{
  chains: ForwardChain[];
  isComplete: boolean;
}> {
  let isComplete = true;
  const failed = (): never[] => {
    isComplete = false;
    return [];
  };
  const forward = (await nftList('chains').catch(failed)).filter(isForward);
  const tables = new Map(
    forward.flatMap(({ chain }) => (chain ? [[`${chain.family} ${chain.table}`, chain]] : [])),
  );
  const chains: ForwardChain[] = [];
  for (const { family, table } of tables.values())
    chains.push(...(await chainsOfTable(family, table).catch(failed)));
  for (const version of legacyVersions())
    chains.push(...(await saved(version, 'legacy').catch(failed)));
  return { chains, isComplete };
}

/** Null unless one of the chains drops everything of an IP version that the firewall sees on the bridge. */
export function firewallFault(
  bridge: Bridge,
  bridging: Bridging | null,
  chains: readonly ForwardChain[],
): NetworkFault | null {
  const [first, second] = seenVersions(bridge, bridging).filter((ipVersion) =>
    chains.some((chain) => dropsOf(chain, { bridge: bridge.name, ipVersion }) === 'all'),
  );
  if (first === undefined) return null;
  return {
    bridge: bridge.name,
    // The frames of other VLANs have a tag on the uplink.
    ...(bridge.filtersVlans && bridging?.seesVlans !== true && { vlan: 0 }),
    cause: 'firewall',
    ...(second === undefined && { ipVersion: first }),
  };
}
