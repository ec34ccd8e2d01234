// Hosts and the cluster's status as text.

import { offeredModels } from '../../model/cpu/cpu.ts';
import { faultText } from '../../model/ha/guest-networks.ts';
import { blackHoleText, detourText } from '../../model/link-health.ts';
import { roundSize } from '../../model/quantities.ts';
import { lastScrubText, scrubProblems, scrubProgressText } from '../../model/text/scrub-text.ts';
import { hostStateText } from '../../model/text/state-words.ts';
import type { ClusterReply, Device, HostReply } from '../../schema/cluster/cluster.ts';
import type { Io } from '../shell/io.ts';
import { columns, type Pair, pairs, tableOf } from '../shell/tables.ts';
import { loadCells, loadText } from './capacity.ts';

export function hostTable(io: Io, hosts: readonly HostReply[]): string {
  if (hosts.length === 0) return 'No host is known.\n';
  const hasLoad = hosts.some((host) => host.load != null);
  // The member of a project is not told.
  const hasDisks = hosts.some((host) => host.diskTotalBytes !== undefined);
  const hasPages = hosts.some((host) => host.capabilities?.hugepageBytes !== undefined);
  const hasSites = hosts.some((host) => host.site !== null);
  return tableOf(io, hosts, (host) => ({
    NAME: host.name,
    ...(hasSites && { SITE: host.site ?? '-' }),
    STATE: stateText(io, host),
    STORAGE: storageText(io, host),
    VMS: host.vms,
    CPUS: host.cpus,
    MEMORY: roundSize(host.memoryBytes),
    ...(hasPages && { 'HUGE PAGES': roundSize(host.capabilities?.hugepageBytes ?? 0) }),
    ...(hasLoad && loadCells(host)),
    ...(hasDisks && {
      'DISK FREE': roundSize(host.diskFreeBytes ?? 0),
      'DISK TOTAL': roundSize(host.diskTotalBytes ?? 0),
    }),
    VERSION: host.version ?? '-',
    ACCEL: host.capabilities?.accelerator ?? '-',
    PROBLEM: problemText(io, host),
  }));
}

export function hostText(io: Io, host: HostReply): string {
  const overview = pairs(io, [
    ['Name', host.name],
    ['Site', host.site],
    ['State', stateText(io, host)],
    ['Storage', storageText(io, host)],
    ...linkRows(io, host),
    ['VMs', host.vms],
    ['CPUs', host.cpus],
    ['Memory', roundSize(host.memoryBytes)],
    ['Guest load', loadText(host)],
    ['Version', host.version ?? '-'],
    ...capabilityRows(host),
  ]);
  if (host.devices === undefined) return overview;
  if (host.devices.length === 0) return `${overview}\nIts devices have not been reported yet.\n`;
  const devices = tableOf(io, host.devices, (device) => ({
    DEVICE: device.name,
    CLASS: device.class,
    HEALTH: healthText(io, device),
    FREE: device.problem === null ? roundSize(device.freeBytes) : '-',
    TOTAL: device.problem === null ? roundSize(device.totalBytes) : '-',
    COMPONENTS: device.components,
    LATENCY: device.latencyMs === null ? '-' : `${device.latencyMs.toFixed(1)} ms`,
    SCRUB: scrubCell(device, scrubProgressText),
    SCRUBBED: scrubCell(device, lastScrubText),
    PROBLEM: device.problem ?? deviceWarnings(io, device),
  }));
  return `${overview}\n${devices}${provisionedText(io, host)}`;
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

/** An older daemon sends none of these fields. */
function linkProblem(host: HostReply): string | null {
  const { quarantine = null, blackHoles = [] } = host;
  if (quarantine !== null) return `quarantined: ${quarantine.reason}`;
  return blackHoles.length === 0 ? detourText(host) : blackHoleText(blackHoles);
}

function networkProblems({ capabilities }: Pick<HostReply, 'capabilities'>): string[] {
  return (capabilities?.networkFaults ?? []).map((fault) => faultText(fault));
}

function healthText(io: Io, { problem, slow, drain = null }: Device): string {
  const suffix = drain === null ? '' : `, ${io.style('yellow', drain)}`;
  if (problem !== null) return io.style('red', 'failed') + suffix;
  return (slow ? io.style('yellow', 'slow') : io.style('green', 'ok')) + suffix;
}

/** An older daemon reports no scrub. */
function scrubCell({ scrub, components }: Device, text: typeof lastScrubText): string {
  return scrub == null || components === 0 ? '-' : text(scrub);
}

function deviceWarnings(io: Io, { slow, probeMs, fill, scrub }: Device): string {
  const text = `slower than its peers: a test write takes ${Math.round(probeMs ?? 0)} ms`;
  const ofScrub = (scrub == null ? [] : scrubProblems(scrub)).map((one) =>
    io.style('yellow', `the scrub ${one}`),
  );
  return [slow ? io.style('yellow', text) : '', fullnessText(io, fill), ...ofScrub]
    .filter((one) => one !== '')
    .join('; ');
}

/** A line for each device, such as `main: 150 GiB provisioned, 1.50x its capacity`. A daemon of an older
 * release reports none. */
function provisionedText(io: Io, { devices = [] }: HostReply): string {
  const lines = devices
    .filter(({ provisionedBytes, totalBytes }) => provisionedBytes > 0 && totalBytes > 0)
    .map(({ name, provisionedBytes, totalBytes, overcommitRatio }) => {
      const ratio = (provisionedBytes / totalBytes).toFixed(2);
      const limit = overcommitRatio === null ? '' : ` (overcommit ratio ${overcommitRatio})`;
      const text = `${name}: ${roundSize(provisionedBytes)} provisioned, ${ratio}x its capacity${limit}`;
      return `${provisionedBytes > totalBytes ? io.style('yellow', text) : text}\n`;
    });
  return lines.length === 0 ? '' : `\n${lines.join('')}`;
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
    ['Machine types', machineTypes.join(', ') || 'none'],
    ['Firmware', ['bios', ...(capabilities.firmwares ?? [])].join(', ')],
    ['TPM', capabilities.hasTpm === true ? 'yes' : 'no'],
    ['Huge pages', capabilities.hugepageBytes ? roundSize(capabilities.hugepageBytes) : 'none'],
    ['Boot images', (capabilities.bootImages ?? ['unknown']).join(', ') || 'none'],
  ];
}

/** The VMs that wait for a restart, as a section that follows others. */
export function waitingTable(io: Io, waiting: ClusterReply['waiting']): string {
  const rows = waiting.map(({ name, reason, text }) => [name, reason, text]);
  return rows.length === 0 ? '' : `\n${columns(io, ['WAITING', 'FOR', 'REASON'], rows)}`;
}

function problemText(io: Io, { devices = [], ...host }: HostReply): string {
  if (host.problem) return host.problem;
  const link = linkProblem(host);
  if (link !== null) return io.style('red', link);
  const failed = devices.find(({ problem }) => problem !== null);
  if (failed !== undefined) return io.style('red', `device ${failed.name}: ${failed.problem}`);
  const slowDevices = devices.flatMap(({ name, slow }) =>
    slow ? io.style('yellow', `device ${name} is slow`) : [],
  );
  const drained = devices.flatMap(({ name, drain = null }) =>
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

function fullnessText(io: Io, fill: HostReply['diskFill'], prefix = ''): string {
  if (fill === 'full') return io.style('red', `${prefix}full: takes no new objects`);
  return fill === 'nearFull' ? io.style('yellow', `${prefix}nearly full`) : '';
}

function stateText(io: Io, host: HostReply): string {
  const downtime = downtimeText(host);
  const suffix = downtime === null ? '' : `, ${io.style('yellow', downtime)}`;
  const text = hostStateText(host.state);
  if (host.state === 'connectedToMaster') return text + suffix;
  return io.style(host.state === 'master' ? 'green' : 'yellow', text) + suffix;
}

/** An older daemon sends neither field. */
function downtimeText({ maintenance = false, drain = null }: HostReply): string | null {
  if (drain === 'shutdown') return 'shutting down';
  if (drain === 'clusterShutdown' || drain === 'clusterStart') return 'cluster shutdown';
  return maintenance || drain === 'maintenance' ? 'maintenance' : null;
}
