// The `HostNetwork` port of a real host.

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { installCommand } from '../../model/debian-packages.ts';
import { bondText } from '../../model/network/bond-settings.ts';
import {
  bridgeVlans,
  type HostLayout,
  lowersOf,
  mtuOf,
  renamed,
} from '../../model/network/host-layout.ts';
import type { NetworkReport } from '../../model/network/host-report.ts';
import { ipVersion } from '../../model/network/ip.ts';
import { vlanRanges, vlansText } from '../../model/network/vlan-ranges.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';
import { runTool } from '../../platform/tool.ts';
import type { HostNetwork, NetworkTrial } from '../../ports/host-network.ts';
import { isSystemdService } from '../setup/service.ts';
import { liveFolder, readKept } from './kept-layout.ts';
import { type LiveNetwork, readLiveNetwork } from './live-layout.ts';
import { isActive, managersOf, readClaims } from './managers.ts';
import { filePrefix } from './networkd-files.ts';
import { patience } from './ports.ts';
import { readResolver } from './resolver.ts';
import { beginTrial, keepTrial, rollBackTrial } from './trial.ts';

/** The bytes of the IP and ICMP headers, by IP version. */
const headerBytes = { 4: 28, 6: 48 } as const;
const pollMs = 500;

export function hostNetwork(): HostNetwork {
  return {
    inspect,
    reaches(ip, mtu) {
      const size =
        mtu === undefined ? [] : ['-M', 'do', '-s', `${mtu - headerBytes[ipVersion(ip) ?? 4]}`];
      // It repeats the request until one is answered.
      const args = ['-n', '-q', '-c', '1', '-i', '0.5', '-w', '2', ...size, '--', ip];
      return succeeds(runTool('ping', args, patience));
    },
    async begin(trial) {
      const problem = await obstacle();
      if (problem !== null) throw new Error(problem);
      const live = await readLiveNetwork();
      const isAltered = (name: string): boolean => bondLack(trial.kept, live, name) !== null;
      await beginTrial(trial, trial.isHarmless ? [] : Object.keys(trial.kept).filter(isAltered));
      await untilInForce(trial);
    },
    keep: keepTrial,
    rollBack: async () => ((await isSystemdService()) ? rollBackTrial() : undefined),
    keptChange: async () => (await readKept()).id,
  };
}

async function inspect(): Promise<NetworkReport> {
  const live = await readLiveNetwork();
  // A daemon in the network namespace of a demo or a lab has nothing to do with the machine's managers.
  const isOwn = await isSystemdService();
  const stored = isOwn ? await readKept() : { layout: {}, replaces: [] };
  const kept = withPresentNames(stored.layout ?? {}, live);
  const managers = managersOf(live, kept, isOwn ? await readClaims(stored.replaces) : new Map());
  const isForeign = (name: string): boolean => (managers.get(name) ?? 'holdfast') !== 'holdfast';
  const { resolver, servers } = await readResolver();
  const found = Object.entries(live.layout).flatMap(([name, it]) => {
    const dns = it.dhcp ? undefined : servers.get(name);
    return isForeign(name) ? [[name, { ...it, ...(dns && { dns }) }] as const] : [];
  });
  const hasFile = (name: string): boolean =>
    existsSync(`${liveFolder}/${filePrefix}${name}.network`);
  return {
    problem: await obstacle(),
    links: live.links.map((link) => ({ ...link, managedBy: managers.get(link.name) ?? null })),
    kept,
    lacks: [...lacks(kept, live)],
    isDamaged: stored.layout === null,
    found: Object.fromEntries(found),
    strays: isOwn ? found.map(([name]) => name).filter(hasFile) : [],
    gateways: live.gateways,
    resolver,
  };
}

/** A further card or a new kernel can rename ports. */
export function withPresentNames(
  kept: HostLayout,
  { links }: Pick<LiveNetwork, 'links'>,
): HostLayout {
  const names = new Map<string, string>();
  for (const [name, it] of Object.entries(kept)) {
    const now = links.find(({ mac }) => it.type === 'port' && mac !== null && mac === it.mac);
    if (now !== undefined) names.set(name, now.name);
  }
  // A port that is gone may have left its name to another.
  for (const name of Object.keys(kept))
    if (!names.has(name) && [...names.values()].includes(name))
      names.set(name, `${name.slice(0, 10)}-gone`);
  return renamed(kept, names);
}

async function obstacle(): Promise<string | null> {
  if (!(await isSystemdService())) return 'its daemon does not run as the systemd service';
  const needs = {
    ping: '/bin/ping',
    networkctl: '/bin/networkctl',
    dbus: '/run/dbus/system_bus_socket',
  };
  const missing = Object.entries(needs).flatMap(([name, path]) => (existsSync(path) ? [] : name));
  if (missing.length > 0) return `it lacks ${missing.join(' and ')} (${installCommand(missing)})`;
  const files = await readdir('/etc/systemd/network').catch(() => []);
  const dormant = files.find((name) => /\.(network|netdev)$/.test(name));
  if (dormant === undefined || (await isActive('systemd-networkd.service'))) return null;
  return `systemd-networkd is off, and would apply /etc/systemd/network/${dormant} too; remove that file`;
}

/** systemd-networkd only logs what it cannot do. */
async function untilInForce({ wanted, limitMs }: NetworkTrial): Promise<void> {
  for (const endMs = performance.now() + limitMs / 2; ; await sleep(pollMs)) {
    const [lack] = lacks(wanted, await readLiveNetwork());
    if (lack === undefined) return;
    if (performance.now() >= endMs)
      throw new Error(`${lack}; \`journalctl -u systemd-networkd\` says why`);
  }
}

/** Null if the interface is no bond, or has the settings of the layout. */
function bondLack(
  wanted: HostLayout,
  { layout: live, links }: LiveNetwork,
  name: string,
): string | null {
  const it = wanted[name];
  if (it?.type !== 'bond' || live[name]?.type !== 'bond') return null;
  // Linux does not report a primary port that is gone.
  const { primary = '', ...others } = it;
  const expected = bondText(primary in live ? it : others);
  const { bond } = links.find((link) => link.name === name) ?? {};
  const actual = bond === undefined ? 'another mode' : bondText(bond);
  return actual === expected ? null : `${name} has the settings (${actual}), and not (${expected})`;
}

/** What the kernel lacks of a layout. A port that is gone is no lack, because a bond works without it. */
export function* lacks(wanted: HostLayout, network: LiveNetwork): Generator<string> {
  const { layout: live, links } = network;
  for (const [name, it] of Object.entries(wanted)) {
    const has = live[name];
    if (has === undefined && it.type === 'port') continue;
    if (has?.type !== it.type) {
      yield `${name} was not made`;
      continue;
    }
    const link = links.find((one) => one.name === name);
    if (link?.link === 'off') yield `${name} is switched off`;
    if (has.mtu !== mtuOf(wanted, name))
      yield `${name} has MTU ${has.mtu}, and not ${mtuOf(wanted, name)}`;
    for (const lower of lowersOf(it).filter((one) => one in live)) {
      const isMember = links.some((one) => one.name === lower && one.master === name);
      if (!isMember && link?.lower !== lower) yield `${name} is not connected to ${lower}`;
    }
    const settings = bondLack(wanted, network, name);
    if (settings !== null) yield settings;
    for (const key of ['addresses', ...(link?.link === 'up' ? ['gateways' as const] : [])] as const)
      for (const value of it[key] ?? [])
        if (!has[key]?.includes(value)) yield `${name} lacks ${value}`;
    const carried = lowersOf(it).some((one) => one in live) ? bridgeVlans(wanted, name)?.all : [];
    const missing = vlanRanges(carried ?? [], link?.vlans);
    if (missing.length > 0) yield `${name} lacks ${vlansText(missing)}`;
  }
}
