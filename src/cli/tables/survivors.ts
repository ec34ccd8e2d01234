// What survives of a VM, and what a recovery has copied, as text.

import { recoveryLosses, verdictOf } from '../../model/text/recovery-text.ts';
import { csvTime } from '../../report/csv-rows.ts';
import type { RecoveredVmReply, SurvivorsReply } from '../../schema/vm/recover.ts';
import { dataCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { columns, textLines } from '../shell/tables.ts';

export function survivorsText(
  io: Io,
  { disks, omittedPaths }: SurvivorsReply,
  nowMs: number,
): string {
  const rows = disks.flatMap(({ name, components, partials = [] }) =>
    [...components, ...partials].map((one) => [
      name,
      one.stripe,
      one.host,
      io.style(one.state === 'current' || one.state === 'complete' ? 'green' : 'red', one.state),
      dataCell(one.lastWriteAt === null ? '-' : timeText(one.lastWriteAt, nowMs), {
        '* (UTC)': csvTime(one.lastWriteAt),
      }),
      [
        ...('baseHost' in one ? [`partial replica for ${one.baseHost}`] : []),
        ...[one.problem ?? (one.isSource ? 'source of the copy' : [])].flat(),
      ].join('; '),
    ]),
  );
  const table =
    rows.length === 0
      ? ''
      : `${columns(io, ['DISK', 'STRIPE', 'HOST', 'STATE', 'LAST WRITE', 'NOTE'], rows)}\n`;
  const lines = [
    ...disks.map(verdictOf),
    ...omittedPaths.map((path) => `${path} is on shared storage; a recovered VM does not get it.`),
  ];
  return table + textLines(lines);
}

export function recoveredText(original: string, recovered: RecoveredVmReply): string {
  const { vm } = recovered;
  return textLines([
    `Created VM ${vm.name} (id ${vm.id}) from what survives of ${original}. It is powered off.`,
    ...recoveryLosses(recovered),
    `${original} is unchanged. If its hosts are running or come back, it may run beside ${vm.name}.`,
  ]);
}

function timeText(atMs: number, nowMs: number): string {
  const seconds = Math.max(0, Math.round((nowMs - atMs) / 1000));
  const units = [
    ['d', 86_400],
    ['h', 3600],
    ['min', 60],
  ] as const;
  const [unit, length] = units.find(([, each]) => seconds >= 2 * each) ?? ['s', 1];
  return `${new Date(atMs).toISOString().slice(0, 19)}Z (${Math.floor(seconds / length)} ${unit} ago)`;
}
