// Hosts and the cluster's status as text.

import { offeredModels } from '../../model/cpu/cpu.ts';
import { blackHoleText, detourText } from '../../model/link-health.ts';
import { mayBeSplit } from '../../model/monitoring/split.ts';
import { faultText } from '../../model/network/guest-networks.ts';
import { roundSize } from '../../model/quantities.ts';
import { byFate } from '../../model/text/fate-text.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import { graceEndText } from '../../model/text/silent-daemon-text.ts';
import { capitalised, stateOfHostText } from '../../model/text/state-words.ts';
import type { ClusterReply, HostReply } from '../../schema/cluster/cluster.ts';
import { durationCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, type Pair, pairs, tableOf } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';
import { loadCells, loadText } from './capacity.ts';
import { devicesText, freeText, fullnessText } from './host-devices.ts';

export function hostTable(io: Io, hosts: readonly HostReply[], all = hosts): string {
  const lacksMajority = mayBeSplit(all);
  if (hosts.length === 0) return 'No host is known.\n';
  const hasLoad = hosts.some((host) => host.load != null);
  // The member of a project is not told.
  const hasDisks = hosts.some((host) => host.diskTotalBytes !== undefined);
  const hasPages = hosts.some((host) => host.capabilities?.hugepageBytes !== undefined);
  const hasSites = hosts.some((host) => host.site !== null);
  const hasUptime = hosts.some((host) => host.system != null);
  return tableOf(io, hosts, (host) => ({
    NAME: host.name,
    ...(hasSites && { SITE: host.site ?? '-' }),
    STATE: stateText(io, host, lacksMajority),
    STORAGE: storageText(io, host),
    VMS: host.vms,
    CPUS: host.cpus,
    MEMORY: sizeCell(host.memoryBytes),
    ...(hasPages && { 'HUGE PAGES': sizeCell(host.capabilities?.hugepageBytes ?? 0) }),
    ...(hasLoad && loadCells(io, host)),
    ...(hasDisks && {
      'DISK FREE': sizeCell(host.diskFreeBytes ?? 0, (free) => freeText(io, free, host.diskFill)),
      'DISK TOTAL': sizeCell(host.diskTotalBytes ?? 0),
    }),
    ...(hasUptime && { UPTIME: durationCell(host.system?.uptimeMs, roughDuration) }),
    VERSION: host.version ?? '-',
    ACCEL: host.capabilities?.accelerator ?? '-',
    PROBLEM: problemText(io, host, lacksMajority),
  }));
}

export function hostText(io: Io, host: HostReply, all: readonly HostReply[] = []): string {
  const lacksMajority = mayBeSplit(all);
  const overview = pairs(io, [
    ['Name', host.name],
    ['Site', host.site],
    ['State', stateText(io, host, lacksMajority)],
    ...outageRows(host, lacksMajority),
    ['Storage', storageText(io, host)],
    ...linkRows(io, host),
    ['VMs', host.outage ? null : host.vms],
    ...addressRows(host),
    ['Uptime', uptimeText(host)],
    ['CPUs', host.cpus],
    ['Memory', roundSize(host.memoryBytes)],
    ['Guest load', loadText(io, host)],
    ['Version', host.version ?? '-'],
    ['QEMU', host.system?.qemu],
    ['System', host.system?.os],
    ['Kernel', host.system?.kernel],
    ['Node.js', host.system?.node],
    ...capabilityRows(host),
  ]);
  if (host.devices === undefined) return overview;
  const devices =
    host.devices.length === 0
      ? 'Its devices have not been reported yet.\n'
      : devicesText(io, host, host.devices);
  const note = `\nThis is what ${host.name} last reported. For what to do: holdfast host why ${host.name}\n`;
  return `${overview}\n${devices}${host.outage ? note : ''}`;
}

function outageRows({ outage, grace }: HostReply, lacksMajority: boolean): Pair[] {
  if (outage == null) return [];
  const { since, vms } = outage;
  const fates = byFate(vms).map(
    ([fate, some]) => `${capitalised(fate)}: ${some.map(({ name }) => name).join(', ')}`,
  );
  return [
    [
      lacksMajority || grace ? 'Silent since' : 'Down since',
      since === null ? 'unknown' : `${timeText(since)} UTC`,
    ],
    ['Next', grace && `${capitalised(graceEndText(grace))}, unless the daemon is back.`],
    ['Its VMs', fates.length === 0 ? 'none' : fates],
  ];
}

function addressRows({ addresses }: HostReply): Pair[] {
  if (addresses === undefined) return [];
  const { storage, ha, api } = addresses;
  return [
    [
      'Addresses',
      [`${storage} (storage)`, `${ha} (HA)`, ...(api === null ? [] : [`${api} (API)`])],
    ],
  ];
}

function uptimeOf({ system }: HostReply, of: 'uptimeMs' | 'daemonUptimeMs'): string | null {
  const ms = system?.[of] ?? null;
  return ms === null ? null : roughDuration(ms);
}

function uptimeText(host: HostReply): string | null {
  const machine = uptimeOf(host, 'uptimeMs');
  return machine && `${machine}; the daemon ${uptimeOf(host, 'daemonUptimeMs')}`;
}

const storageText = (io: Io, { storage }: HostReply): string =>
  storage === 'reachable' ? storage : io.style('red', storage);

function linkRows(io: Io, host: HostReply): Pair[] {
  const problem = linkProblem(host);
  const minutes = Math.ceil((host.quarantine?.remainingMs ?? 0) / 60_000);
  return [
    ['Storage link', problem && io.style('red', problem)],
    ['Quarantine ends', host.quarantine && `in ${minutes} min, unless the fault recurs`],
  ];
}

function linkProblem(host: HostReply): string | null {
  const { quarantine, blackHoles } = host;
  if (quarantine !== null) return `quarantined: ${quarantine.reason}`;
  return blackHoles.length === 0 ? detourText(host) : blackHoleText(blackHoles);
}

function networkProblems({ capabilities }: Pick<HostReply, 'capabilities'>): string[] {
  return (capabilities?.networkFaults ?? []).map((fault) => faultText(fault));
}

function capabilityRows({ capabilities }: HostReply): Pair[] {
  if (capabilities == null) return [];
  const { accelerator, fallbackReason, bridges, vlanBridges, machineTypes, cpu } = capabilities;
  const named = bridges.map((name) => (vlanBridges.includes(name) ? `${name} (VLANs)` : name));
  return [
    [
      'Accelerator',
      fallbackReason === undefined ? accelerator : `${accelerator}: ${fallbackReason}`,
    ],
    ['Network faults', networkProblems({ capabilities }).join('; ') || null],
    ['Bridges', named.join(', ') || 'none'],
    ['CPU vendor', accelerator === 'tcg' ? 'emulated' : (cpu?.vendor ?? 'unknown')],
    ['CPU models', offeredModels(capabilities).join(', ') || 'none'],
    ['CPU flags', cpu?.flags.join(' ') ?? 'unknown'],
    ['Synthetic CPU flags', cpu?.syntheticFlags?.join(' ') ?? null],
    ['Machine types', machineTypes.join(', ') || 'none'],
    ['Firmware', ['bios', ...(capabilities.firmwares ?? [])].join(', ')],
    ['TPM', capabilities.hasTpm === true ? 'yes' : 'no'],
    ['Huge pages', capabilities.hugepageBytes ? roundSize(capabilities.hugepageBytes) : 'none'],
    ['Device pools', Object.keys(capabilities.poolDevices ?? {}).join(', ') || null],
    ['Boot images', (capabilities.bootImages ?? ['unknown']).join(', ') || 'none'],
  ];
}

/** The VMs that wait for a restart, as a section that follows others. */
export function waitingTable(io: Io, waiting: ClusterReply['waiting']): string {
  const rows = waiting.map(({ name, reason, text }) => [name, reason, text]);
  return rows.length === 0 ? '' : `\n${columns(io, ['WAITING', 'FOR', 'REASON'], rows)}`;
}

function problemText(io: Io, { devices = [], ...host }: HostReply, lacksMajority: boolean): string {
  if (host.grace) return io.style('red', `its guests are paused; ${graceEndText(host.grace)}`);
  if (host.outage?.since != null)
    return io.style(
      'red',
      `${lacksMajority ? 'silent' : 'down'} since ${timeText(host.outage.since)} UTC`,
    );
  if (host.problem) return host.problem;
  const link = linkProblem(host);
  if (link !== null) return io.style('red', link);
  const failed = devices.find(({ problem }) => problem !== null);
  if (failed !== undefined) return io.style('red', `device ${failed.name}: ${failed.problem}`);
  const slowDevices = devices.flatMap(({ name, slow }) =>
    slow ? io.style('yellow', `device ${name} is slow`) : [],
  );
  const drained = devices.flatMap(({ name, drain }) =>
    drain === null ? [] : io.style('yellow', `device ${name} is ${drain}`),
  );
  const emulates = host.capabilities?.fallbackReason !== undefined;
  const slow = emulates ? io.style('yellow', 'no KVM: guests are emulated') : '';
  const isDown = host.state === 'hostDown'; // what it reported last is out of date
  const networks = (isDown ? [] : networkProblems(host)).map((text) => io.style('red', text));
  return [
    ...networks,
    ...slowDevices,
    ...drained,
    fullnessText(io, host.diskFill, 'storage '),
    slow,
  ]
    .filter((text) => text !== '')
    .join('; ');
}

function stateText(io: Io, host: HostReply, lacksMajority: boolean): string {
  const downtime = downtimeText(host);
  const suffix = downtime === null ? '' : `, ${io.style('yellow', downtime)}`;
  const text = stateOfHostText(host, lacksMajority);
  if (host.state === 'connectedToMaster') return text + suffix;
  if (host.state === 'hostDown') return io.style('red', text) + suffix;
  return io.style(host.state === 'master' ? 'green' : 'yellow', text) + suffix;
}

function downtimeText({ maintenance, drain }: HostReply): string | null {
  if (drain === 'shutdown') return 'shutting down';
  if (drain === 'clusterShutdown' || drain === 'clusterStart') return 'cluster shutdown';
  return maintenance || drain === 'maintenance' ? 'maintenance' : null;
}
