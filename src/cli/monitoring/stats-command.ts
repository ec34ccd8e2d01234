// `holdfast vm stats` and `holdfast host stats`: the load over time.

import { type Command, Option } from '@commander-js/extra-typings';
import { measureText } from '../../model/monitoring/busiest.ts';
import { type LoadRange, loadRangeNames } from '../../model/monitoring/load-ranges.ts';
import { roundSize } from '../../model/quantities.ts';
import type { LoadSample, VmStatsReply } from '../../schema/monitoring/stats.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand, vmCommand } from '../shell/subjects.ts';
import { guestMemoryText } from '../tables/machine.ts';

const shownSamples = 12;
const heads = ['TIME (UTC)', 'CPU', 'DISK READ', 'DISK WRITE', 'NET IN', 'NET OUT'];
const note = 'Without --range, the table has the last 2 minutes; JSON and YAML have the last 15.';

const rangeOption = () =>
  new Option('--range <range>', 'show the whole last hour, day or month').choices(loadRangeNames);

export function addVmStats(vm: Command, session: Session): void {
  vmCommand(vm, 'stats')
    .description('Show the recent CPU, disk and network load of a VM')
    .addOption(rangeOption())
    .note(note)
    .examples('holdfast vm stats web', 'holdfast vm stats web --range day')
    .action(async (name, { range }) => {
      const stats = await session.call('GET /v1/vms/:vm/stats', {
        vm: name,
        query: range ? { range } : {},
      });
      session.print(stats, () => vmText(stats, range) + gapText(stats));
    });
}

export function addHostStats(hosts: Command, session: Session): void {
  hostCommand(hosts, 'stats')
    .description('Show the recent CPU, memory, disk and network load of a whole host')
    .addOption(rangeOption())
    .note(note)
    .examples('holdfast host stats h1 --range month')
    .action(async (host, { range }) => {
      const stats = await session.call('GET /v1/hosts/:host/stats', {
        host,
        query: range ? { range } : {},
      });
      session.print(stats, () =>
        stats.samples.length > 0
          ? table(stats.samples, range)
          : `Host ${host} has not been measured yet.\n`,
      );
    });
}

function vmText({ name, host, samples }: VmStatsReply, range?: LoadRange): string {
  if (samples.length > 0) return table(samples, range);
  if (host === null) return `VM ${name} is not running.\n`;
  return `VM ${name} has not been measured on ${host} yet.\n`;
}

function gapText({ unreachable = [] }: VmStatsReply): string {
  if (unreachable.length === 0) return '';
  return `No answer from ${unreachable.join(', ')}: any time that the VM ran there is missing.\n`;
}

function table(samples: readonly LoadSample[], range?: LoadRange): string {
  const [from, to] = range === 'day' || range === 'month' ? [5, 16] : [11, 19];
  const rate = (bytes: number | null) =>
    bytes === null ? '-' : `${roundSize(Math.round(bytes))}/s`;
  // A host's samples have neither.
  const diskMeasures = (['iops', 'latency'] as const).filter((name) =>
    samples.some((sample) => measureText(name, sample) !== null),
  );
  const diskHeads = diskMeasures.map((name) => name.toUpperCase());
  const rows = samples
    .slice(range ? 0 : -shownSamples)
    .map((sample) => [
      new Date(sample.at).toISOString().slice(from, to).replace('T', ' '),
      sample.cpuPercent === null ? '-' : `${sample.cpuPercent}%`,
      rate(sample.diskReadBytesPerSecond),
      rate(sample.diskWriteBytesPerSecond),
      rate(sample.networkReceiveBytesPerSecond),
      rate(sample.networkTransmitBytesPerSecond),
      ...diskMeasures.map((name) => measureText(name, sample) ?? '-'),
      guestMemoryText(sample) ?? '',
    ]);
  const hasMemory = samples.some((sample) => guestMemoryText(sample) !== null);
  const line = (cells: string[]) =>
    cells
      .map((cell) => `${cell} `.padEnd(13))
      .join('')
      .trimEnd();
  return `${[[...heads, ...diskHeads, hasMemory ? 'MEMORY USED' : ''], ...rows].map(line).join('\n')}\n`;
}
