// Checks that each network of this host survives the loss of one cable, and that its bond switches before guests pause.
// A host works without that, so nothing here fails. The files are those of the kernel's bonding.rst.

import { lookup } from 'node:dns/promises';
import { type Address, parseAddress } from '../../model/address.ts';
import { timings as defaultTimings } from '../../model/limits.ts';
import { type BondFault, bondDiagnosis } from '../../model/monitoring/redundancy.ts';
import type { DoctorCause } from '../../model/qualification/doctor-causes.ts';
import { fastTimings } from '../../model/settings/timing-profile.ts';
import { readKept } from '../network/kept-layout.ts';
import { findOwnAddress, type MachineNetwork, machineLocal } from '../setup/machine-network.ts';
import { bondFault } from '../upkeep/redundancy.ts';
import { type Finding, findingsOf, type Subject } from './finding.ts';
import type { SystemFiles } from './system-files.ts';

const { ok, skipped, warning } = findingsOf('bonds');
const net = '/sys/class/net';
/** Before Linux 5.17 this cannot be set. */
const defaultArpMisses = 2;

interface Use {
  /** Such as "the storage network". */
  readonly title: string;
  readonly device: string;
  readonly isForCluster: boolean;
}

export async function checkBonds(
  subject: Subject,
  machine: MachineNetwork,
  files: SystemFiles,
): Promise<Finding[]> {
  const uses = [...(await clusterUses(subject, machine)), ...guestUses(subject, files)];
  const byUplink = new Map<string, Use[]>();
  const findings: Finding[] = [];
  for (const use of uses) {
    const uplinks = uplinksOf(files, use.device);
    if (uplinks.length > 1) findings.push(ok(`${uplinks.join(', ')} carry ${use.title}`));
    else for (const one of uplinks) byUplink.set(one, [...(byUplink.get(one) ?? []), use]);
  }
  for (const [uplink, carried] of byUplink) {
    const what = carried.map(({ title }) => title).join(' and ');
    const limitMs = carried.some((it) => it.isForCluster) ? failoverLimitMs(subject) : null;
    findings.push(
      files.has(`${net}/${uplink}/bonding`)
        ? await judgeBond(files, uplink, what, limitMs)
        : warning(
            `${uplink} is the only port for ${what}`,
            'Bond two ports on different switches. See "Operating system" in the manual.',
            'single-port',
          ),
    );
  }
  return findings.length > 0 ? findings : [skipped('No network of this host is on a network card')];
}

async function clusterUses({ config }: Subject, machine: MachineNetwork): Promise<Use[]> {
  if (config === null) return [];
  const networks = [
    ['the storage network', config.storage.address],
    ['the HA network', config.ha.address],
  ] as const;
  const uses = networks.map(async ([title, address]) => {
    const ip = await lookup((parseAddress(address) as Address).host).catch(() => null);
    const own = ip && findOwnAddress(machine, ip.address);
    return own === null ? [] : { title, device: own.device, isForCluster: true };
  });
  return (await Promise.all(uses)).flat();
}

function guestUses({ config }: Subject, files: SystemFiles): Use[] {
  if (config !== null && config.kind !== 'full') return [];
  return files
    .names(net)
    .filter((name) => files.has(`${net}/${name}/bridge`) && !machineLocal.test(name))
    .map((device) => ({ title: `the guests of ${device}`, device, isForCluster: false }));
}

/** The bonds and network cards below an interface, through bridges and VLANs. Taps and the like have no `device`. */
function uplinksOf(files: SystemFiles, name: string): string[] {
  if (files.has(`${net}/${name}/bonding`) || files.has(`${net}/${name}/device`)) return [name];
  const lower = files.names(`${net}/${name}`).flatMap((it) => /^lower_(.+)/.exec(it)?.[1] ?? []);
  return [...new Set(lower.flatMap((one) => uplinksOf(files, one)))];
}

/** Half of the silence that a lease outlasts, because TCP doubles its pause after each lost retransmission. */
function failoverLimitMs({ config, status }: Subject): number {
  const configured = { ...defaultTimings, ...config?.timings };
  const inForce = status?.timingProfile === 'fast' ? [configured, fastTimings] : [configured];
  return Math.min(
    ...inForce.map((it) => (it.leaseDurationMs - it.safetyMarginMs - it.heartbeatIntervalMs) / 2),
  );
}

/** `limitMs`: null if no lease depends on the bond. */
async function judgeBond(
  files: SystemFiles,
  name: string,
  what: string,
  limitMs: number | null,
): Promise<Finding> {
  const option = (key: string) => files.text(`${net}/${name}/bonding/${key}`) ?? '';
  const word = (key: string) => option(key).split(' ')[0];
  const ports = option('slaves').split(' ').filter(Boolean);
  const bond = `${name}, for ${what},`;
  const inStanza = 'in /etc/network/interfaces';
  const wanted = (await readKept(files.root)).layout?.[name];
  const fault = await bondFault(files, name, wanted?.type === 'bond' ? wanted.ports.length : 0);
  if (fault !== null) {
    const { state, fix } = bondDiagnosis(fault);
    return warning(`${bond} ${state}`, `${fix}.`, causeOf(fault));
  }
  if (ports.length < 2)
    return warning(
      `${bond} has fewer than two ports`,
      `Add one to its \`ports\` in the network file, or to its \`bond-slaves\` ${inStanza}.`,
      'single-port',
    );
  const [miiMs, arpMs] = [Number(option('miimon')), Number(option('arp_interval'))];
  const hasTarget = option('arp_ip_target') !== '' || option('ns_ip6_target') !== '';
  if (miiMs === 0 && (arpMs === 0 || !hasTarget)) {
    const text = `${bond} does not monitor its links, so it keeps using a dead port`;
    return warning(text, `Set \`bond-miimon 100\` ${inStanza}.`, 'bond-unmonitored');
  }
  const misses = Number(option('arp_missed_max')) || defaultArpMisses;
  const failoverMs = miiMs > 0 ? miiMs + Number(option('downdelay')) : (misses + 1) * arpMs;
  if (limitMs !== null && failoverMs > limitMs) {
    const text = `${bond} takes up to ${failoverMs} ms to leave a dead port; above ${limitMs} ms, guests may pause`;
    const fix =
      miiMs > 0
        ? 'Lower its `downDelayMs` in the network file, or set `bond-miimon 100` and `bond-downdelay 0`'
        : 'Lower `bond-arp-interval`';
    return warning(text, `${fix} ${inStanza}.`, 'bond-slow');
  }
  if (word('mode') === '802.3ad' && word('lacp_rate') === 'slow') {
    const text = `${bond} takes 90 s to leave a switch that hangs with its links up`;
    return warning(
      text,
      `Set \`lacpRate: fast\` in the network file, or \`bond-lacp-rate fast\` ${inStanza}.`,
      'slow-lacp',
    );
  }
  return ok(`${bond} has ${ports.join(', ')}, and leaves a dead port within ${failoverMs} ms`);
}

function causeOf({ missing, down, unanswered }: BondFault): DoctorCause {
  if (missing > 0) return 'bond-port-missing';
  if (down.length > 0) return 'bond-link-down';
  return unanswered.length > 0 ? 'no-lacp-partner' : 'lacp-port-unused';
}
