// Checks that the bridges pass what guests send: the host's own firewall may drop it, or an MTU may be too small.

import {
  faultKey,
  faultRemedy,
  faultText,
  type NetworkFault,
} from '../../model/network/guest-networks.ts';
import { capitalised } from '../../model/text/state-words.ts';
import {
  dropsOf,
  type ForwardChain,
  type IpVersion,
} from '../../qemu/network/host-firewall/chains.ts';
import {
  iptablesOf,
  readBridging,
  readForwardChains,
  seenVersions,
} from '../../qemu/network/host-firewall/host-firewall.ts';
import { type Bridge, isBridge, listLinks } from '../../qemu/network/links.ts';
import { mtuFault } from '../../qemu/network/uplink-mtu.ts';
import { Uplinks } from '../../qemu/network/uplinks.ts';
import { type Finding, findingsOf, type Subject } from './finding.ts';

const { skipped, warning } = findingsOf('bridges');

export async function checkBridgedTraffic(subject: Subject): Promise<Finding[]> {
  const links = await listLinks();
  const byName = new Map(links.map((link) => [link.name, link]));
  const health = new Uplinks().judge(links, new Set());
  const uplinksOf = ({ name }: Bridge): readonly string[] => health.get(name)?.uplinks ?? [];
  const bridges = links.filter(isBridge).filter((bridge) => uplinksOf(bridge).length > 0);
  const ofLinks = bridges.flatMap((bridge) => mtuFault(bridge, uplinksOf(bridge), byName) ?? []);
  return [...(await checkFirewall(bridges)), ...judgeMtus(subject, bridges, ofLinks)];
}

async function checkFirewall(bridges: readonly Bridge[]): Promise<Finding[]> {
  const bridging = readBridging();
  const seen = bridges.filter((bridge) => seenVersions(bridge, bridging).length > 0);
  if (seen.length === 0) return [];
  const { chains, isComplete } = await readForwardChains();
  const findings = seen.flatMap((bridge) =>
    chains.flatMap((chain) => judgeChain(bridge.name, seenVersions(bridge, bridging), chain)),
  );
  if (isComplete) return findings;
  const text = "The host's firewall sees bridged traffic, and its rules cannot be read";
  return [...findings, skipped(text, 'Run the command as root, with `nft` installed.')];
}

function judgeChain(bridge: string, seen: readonly IpVersion[], chain: ForwardChain): Finding[] {
  const dropped = (extent: 'all' | 'some'): IpVersion[] =>
    seen.filter((ipVersion) => dropsOf(chain, { bridge, ipVersion }) === extent);
  const [all, some] = [dropped('all'), dropped('some')];
  const versions = (all.length > 0 ? all : some).map((version) => `IPv${version}`).join(' and ');
  const where = `Chain ${chain.name} of table ${chain.table} in the host's firewall`;
  if (all.length > 0) {
    const fix = `Run \`${acceptCommand(bridge, chain)}\`, and make that permanent: see "Host firewalls" in the manual.`;
    return [
      warning(
        `${where} drops the ${versions} traffic of guests on ${bridge}`,
        fix,
        'firewall-drops',
      ),
    ];
  }
  if (some.length === 0) return [];
  const text = `${where} may drop some ${versions} traffic of guests on ${bridge}`;
  return [skipped(text, "Check that it accepts the guests' addresses and ports.")];
}

function acceptCommand(bridge: string, { name, table, tool, ipVersions }: ForwardChain): string {
  if (table === 'inet firewalld') return `firewall-cmd --add-interface=${bridge}`;
  if (tool === 'nft')
    return `nft insert rule ${table} ${name} iifname ${bridge} oifname ${bridge} accept`;
  const program = iptablesOf[ipVersions[0] ?? 4] + (tool === 'iptables-legacy' ? '-legacy' : '');
  return `${program} -I FORWARD -i ${bridge} -o ${bridge} -j ACCEPT`;
}

/** The daemon adds what its guests need, and what its probes have found. */
export function judgeMtus(
  { status }: Pick<Subject, 'status'>,
  bridges: readonly Pick<Bridge, 'name' | 'mtu'>[],
  ofLinks: readonly NetworkFault[],
): Finding[] {
  const hosts = status?.hosts ?? [];
  const own = hosts.find(({ name }) => name === status?.answeredBy);
  const reported = (own?.capabilities?.networkFaults ?? []).filter(({ cause }) => cause === 'mtu');
  const faults = new Map([...reported, ...ofLinks].map((fault) => [faultKey(fault), fault]));
  const losses = [...faults.values()].map((fault) =>
    warning(capitalised(faultText(fault)), `${faultRemedy(fault, 'this host')}.`, 'bridge-mtu'),
  );
  const smaller = bridges.flatMap(({ name: bridge, mtu }) => {
    const mtuOn = (host: (typeof hosts)[number]): number =>
      host.capabilities?.bridgeMtus?.[bridge] ?? 0;
    const other = hosts.find((host) => host !== own && mtuOn(host) > mtu);
    if (other === undefined) return [];
    const text = `${bridge} has an MTU of ${mtu} here, and of ${mtuOn(other)} on ${other.name}`;
    return warning(text, 'Give the bridge and its uplink the same MTU on all hosts.', 'bridge-mtu');
  });
  return [...losses, ...smaller];
}
