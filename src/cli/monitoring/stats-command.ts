// `holdfast vm stats`: the recent load of a VM.

import type { Command } from '@commander-js/extra-typings';
import { roundSize } from '../../model/quantities.ts';
import type { VmStatsReply } from '../../schema/monitoring/stats.ts';
import type { Session } from '../shell/session.ts';
import { guestMemoryText } from '../tables/machine.ts';

const shownSamples = 12;
const heads = ['TIME (UTC)', 'CPU', 'DISK READ', 'DISK WRITE', 'NET IN', 'NET OUT'];

export function addVmStats(vm: Command, session: Session): void {
  vm.command('stats')
    .description('Show the recent CPU, disk and network load of a VM')
    .argument('<name>', 'name or id of the VM')
    .note('The table has the last 2 minutes; JSON and YAML have the last 15.')
    .examples('holdfast vm stats web')
    .action(async (name) => {
      const stats = await session.call('GET /v1/vms/:vm/stats', { vm: name });
      session.print(stats, () => statsText(stats));
    });
}

function statsText({ name, host, samples }: VmStatsReply): string {
  if (host === null) return `VM ${name} is not running.\n`;
  if (samples.length === 0) return `VM ${name} has not been measured on ${host} yet.\n`;
  const rate = (bytes: number | null) =>
    bytes === null ? '-' : `${roundSize(Math.round(bytes))}/s`;
  const rows = samples
    .slice(-shownSamples)
    .map((sample) => [
      new Date(sample.at).toISOString().slice(11, 19),
      sample.cpuPercent === null ? '-' : `${sample.cpuPercent}%`,
      rate(sample.diskReadBytesPerSecond),
      rate(sample.diskWriteBytesPerSecond),
      rate(sample.networkReceiveBytesPerSecond),
      rate(sample.networkTransmitBytesPerSecond),
      guestMemoryText(sample) ?? '',
    ]);
  const hasMemory = samples.some((sample) => guestMemoryText(sample) !== null);
  const line = (cells: string[]) =>
    cells
      .map((cell) => cell.padEnd(13))
      .join('')
      .trimEnd();
  return `${[[...heads, hasMemory ? 'MEMORY USED' : ''], ...rows].map(line).join('\n')}\n`;
}
