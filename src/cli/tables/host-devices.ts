// The devices of a host as text: a table, and below it the drives, the repair, the trend and what is provisioned of each.

import { clusterTime } from '../../api/client/cluster-time.ts';
import {
  copyProgressText,
  driveText,
  repairRoles,
  repairText,
} from '../../model/monitoring/device-text.ts';
import { forecastText } from '../../model/monitoring/forecast-text.ts';
import { roundSize } from '../../model/quantities.ts';
import { lastScrubText, scrubProblems, scrubProgressText } from '../../model/text/scrub-text.ts';
import { csvTime } from '../../report/csv-rows.ts';
import type { Device, HostReply } from '../../schema/cluster/cluster.ts';
import { amountCell, dataCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { type Pair, pairs, tableOf, textLines } from '../shell/tables.ts';

const fillColours = { nearFull: 'yellow', full: 'red' } as const;

export function devicesText(io: Io, host: HostReply, devices: readonly Device[]): string {
  const isHeard = host.storage !== 'unreachable';
  const table = tableOf(io, devices, (device) => ({
    DEVICE: device.name,
    CLASS: device.class,
    HEALTH: healthText(io, device, isHeard),
    FREE: sizeCell(device.problem === null ? device.freeBytes : null, (free) =>
      freeText(io, free, device.fill),
    ),
    TOTAL: sizeCell(device.problem === null ? device.totalBytes : null),
    COMPONENTS: device.components,
    ENCRYPTION: device.encryption,
    LATENCY: amountCell(device.latencyMs, 'ms', (ms) => `${ms.toFixed(1)} ms`),
    SCRUB: scrubCell(device, scrubProgressText),
    SCRUBBED: dataCell(scrubCell(device, lastScrubText), {
      '* (UTC)': csvTime(device.scrub?.completed ? clusterTime() - device.scrub.ageMs : null),
    }),
    PROBLEM: device.problem ?? deviceWarnings(io, device),
  }));
  const rows = devices.flatMap((device) => detailRows(io, device, isHeard));
  const hasRows = rows.some(([, value]) => [value ?? []].flat().length > 0);
  return `${table}${hasRows ? `\n${pairs(io, rows)}` : ''}${provisionedText(io, devices)}`;
}

export function freeText(io: Io, freeBytes: number, fill: Device['fill']): string {
  return fill === 'ok' ? roundSize(freeBytes) : io.style(fillColours[fill], roundSize(freeBytes));
}

export function fullnessText(io: Io, fill: Device['fill'], prefix = ''): string {
  if (fill === 'full') return io.style('red', `${prefix}full: takes no new disks`);
  return fill === 'nearFull' ? io.style('yellow', `${prefix}nearly full`) : '';
}

function detailRows(io: Io, device: Device, isHeard: boolean): Pair[] {
  const { name, drives = [], problem, forecast } = device;
  return [
    [`Drive of ${name}`, drives.map((drive) => driveText(drive, isHeard && problem === null))],
    [`Repair of ${name}`, repairLines(io, device)],
    [`Trend of ${name}`, isHeard && forecast ? [forecastText(forecast)] : []],
  ];
}

function repairLines(io: Io, { repair }: Device): string[] {
  if (repair == null) return [];
  const withProgress = (text: string, copy: Parameters<typeof copyProgressText>[0]) =>
    [text, copyProgressText(copy)].filter(Boolean).join(': ');
  const copied = repair.disks.filter(({ role }) => role !== 'waiting');
  return [
    io.style('yellow', withProgress(repairText(repair), repair)),
    ...copied.map((one) => withProgress(`${one.disk} is ${repairRoles[one.role]}`, one)),
  ];
}

function healthText(
  io: Io,
  { problem, slow, losesWrites, drain }: Device,
  isHeard: boolean,
): string {
  const suffix = drain === null ? '' : `, ${io.style('yellow', drain)}`;
  if (problem !== null) return io.style('red', 'failed') + suffix;
  if (!isHeard) return io.style('yellow', 'unreachable') + suffix;
  if (losesWrites) return io.style('red', 'loses writes') + suffix;
  return (slow ? io.style('yellow', 'slow') : io.style('green', 'ok')) + suffix;
}

function scrubCell({ scrub, components }: Device, text: typeof lastScrubText): string {
  return scrub === null || components === 0 ? '-' : text(scrub);
}

function deviceWarnings(io: Io, { slow, probeMs, fill, scrub, excluded }: Device): string {
  const text = `slower than its peers: a test write takes ${Math.round(probeMs ?? 0)} ms`;
  const ofScrub = (scrub === null ? [] : scrubProblems(scrub)).map((one) =>
    io.style('yellow', `the scrub ${one}`),
  );
  const exclusion = excluded ? io.style('yellow', 'excluded: the cluster requires encryption') : '';
  return [exclusion, slow ? io.style('yellow', text) : '', fullnessText(io, fill), ...ofScrub]
    .filter((one) => one !== '')
    .join('; ');
}

/** A line for each device, such as `main: 150 GiB provisioned, 1.50x its capacity`. */
function provisionedText(io: Io, devices: readonly Device[]): string {
  const lines = devices
    .filter(({ provisionedBytes, totalBytes }) => provisionedBytes > 0 && totalBytes > 0)
    .map(({ name, provisionedBytes, totalBytes, overcommitRatio }) => {
      const ratio = (provisionedBytes / totalBytes).toFixed(2);
      const limit = overcommitRatio === null ? '' : ` (overcommit ratio ${overcommitRatio})`;
      const text = `${name}: ${roundSize(provisionedBytes)} provisioned, ${ratio}x its capacity${limit}`;
      return provisionedBytes > totalBytes ? io.style('yellow', text) : text;
    });
  for (const { name, retiredBytes } of devices)
    if (retiredBytes !== undefined)
      lines.push(`${name}: retired replicas take ${roundSize(retiredBytes)}`);
  return lines.length === 0 ? '' : `\n${textLines(lines)}`;
}
