// `holdfast report`: the uptime and downtime of each VM.

import { Command } from '@commander-js/extra-typings';
import {
  availabilityRows,
  causesText,
  type Figures,
  totalOf,
  uptimeText,
  worstFirst,
} from '../../model/monitoring/availability.ts';
import type { AvailabilityReply } from '../../schema/monitoring/availability.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns } from '../shell/tables.ts';
import { spanText, timeText } from '../shell/texts.ts';
import { gapText } from './event-printer.ts';
import { pointInTime, timesOf } from './time-argument.ts';

export function reportCommand(session: Session): Command {
  return new Command('report')
    .description("Report each VM's uptime, and its outages by cause, the worst first")
    .option(
      '--since <time>',
      'from a duration ago, or from a UTC time on (default: 30 days before the end)',
      pointInTime,
    )
    .option('--until <time>', 'before a duration ago, or before a UTC time', pointInTime)
    .option('--vm <vms>', 'only these VMs, separated by commas')
    .option('--csv', 'as --output csv, but without a byte order mark')
    .note('Time that no host observed is unknown, and never counts as up.')
    .examples(
      'holdfast report --since 30d',
      'holdfast report --since 2026-01-01 --until 2026-02-01 --output csv',
    )
    .action(async ({ vm, csv, ...period }) => {
      if (csv && session.format !== 'table')
        throw new UsageError('--csv and --output exclude each other.');
      const [since, until] = await timesOf(session, period.since, period.until);
      const report = await session.call('GET /v1/availability', { query: { since, until, vm } });
      const rows = () => availabilityRows(report, (at) => new Date(at).toISOString());
      if (csv) session.io.out((await import('../../report/csv.ts')).csvText(rows()));
      else if (session.io.csv) session.io.csv.write(rows());
      else session.print(report, () => reportText(session.io, report));
      if (!session.json) for (const gap of report.gaps) session.io.err(gapText(session, gap));
    });
}

function reportText(io: Io, { since, until, vms }: AvailabilityReply): string {
  const period = `from ${timeText(since)} to ${timeText(until)} UTC`;
  if (vms.length === 0) return `There was no VM ${period}.\n`;
  const head = ['VM', 'UPTIME', 'UP', 'UNPLANNED', 'PLANNED', 'OFF', 'UNKNOWN', 'OUTAGES'];
  const rowOf = (name: string, vm: Figures) => [
    name,
    uptimeText(vm),
    ...[vm.upMs, vm.unplannedMs, vm.plannedMs, vm.offMs, vm.unknownMs].map((ms) =>
      ms === 0 ? '-' : spanText(ms),
    ),
    causesText(vm, spanText) || '-',
  ];
  const rows = worstFirst(vms).map((vm) => rowOf(vm.name + (vm.isRemoved ? ' (removed)' : ''), vm));
  if (vms.length > 1) rows.push(rowOf(`Total (${vms.length} VMs)`, totalOf(vms)));
  return `Availability ${period}\n\n${columns(io, head, rows)}`;
}
