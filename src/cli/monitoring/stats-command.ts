// `holdfast vm stats` and `holdfast host stats`: the load over time.

import { type Command, Option } from '@commander-js/extra-typings';
import { measureText } from '../../model/monitoring/busiest.ts';
import { type LoadRange, loadRangeNames } from '../../model/monitoring/load-ranges.ts';
import { csvTime } from '../../report/csv-rows.ts';
import type { LoadSample, VmStatsReply } from '../../schema/monitoring/stats.ts';
import { dataCell, percentCell, rateCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand, vmCommand } from '../shell/subjects.ts';
import { columns } from '../shell/tables.ts';
import { guestMemoryText } from '../tables/machine.ts';
import { measureCell } from './measure-cell.ts';

const shownSamples = 12;
const heads = ['TIME (UTC)', 'CPU', 'DISK READ', 'DISK WRITE', 'NET IN', 'NET OUT'];
const note =
  'Without --range, the table has the last 2 minutes; the other formats have the last 15.';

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
      session.print(stats, () => vmText(session.io, stats, range) + gapText(stats));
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
          ? table(session.io, stats.samples, range)
          : `Host ${host} has not been measured yet.\n`,
      );
    });
}

function vmText(io: Io, { name, host, samples }: VmStatsReply, range?: LoadRange): string {
  if (samples.length > 0) return table(io, samples, range);
  if (host === null) return `VM ${name} is not running.\n`;
  return `VM ${name} has not been measured on ${host} yet.\n`;
}

function gapText({ unreachable = [] }: VmStatsReply): string {
  if (unreachable.length === 0) return '';
  return `No answer from ${unreachable.join(', ')}: any time that the VM ran there is missing.\n`;
}

function table(io: Io, samples: readonly LoadSample[], range?: LoadRange): string {
  const [from, to] = range === 'day' || range === 'month' ? [5, 16] : [11, 19];
  // A host's samples have neither.
  const diskMeasures = (['iops', 'latency'] as const).filter((name) =>
    samples.some((sample) => measureText(name, sample) !== null),
  );
  const diskHeads = diskMeasures.map((name) => name.toUpperCase());
  const hasMemory = samples.some((sample) => guestMemoryText(sample) !== null);
  const rows = samples
    .slice(range || io.csv ? 0 : -shownSamples)
    .map((sample) => [
      dataCell(csvTime(sample.at)?.slice(from, to) ?? '', { '*': csvTime(sample.at) }),
      percentCell(sample.cpuPercent),
      rateCell(sample.diskReadBytesPerSecond),
      rateCell(sample.diskWriteBytesPerSecond),
      rateCell(sample.networkReceiveBytesPerSecond),
      rateCell(sample.networkTransmitBytesPerSecond),
      ...diskMeasures.map((name) => measureCell(name, sample)),
      ...(hasMemory ? [sizeCell(sample.memoryUsedBytes, () => guestMemoryText(sample) ?? '')] : []),
    ]);
  return columns(io, [...heads, ...diskHeads, ...(hasMemory ? ['MEMORY USED'] : [])], rows);
}
