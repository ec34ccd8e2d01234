// What survives of a VM, and what a recovery has copied, as text.

import { roundSize } from '../../model/quantities.ts';
import type { RecoveredVmReply, SurvivorsReply } from '../../schema/vm/recover.ts';
import type { Io } from '../shell/io.ts';
import { columns } from '../shell/tables.ts';

type Disk = SurvivorsReply['disks'][number];

const verdicts: Readonly<Record<Disk['state'], string>> = {
  current: 'in sync as far as the reachable hosts know; the lost hosts may have had later writes',
  stale: 'lacks later writes, and may be inconsistent; check its file systems',
  incomplete: 'its only replica was still being built, so parts may be missing',
  partial: 'some stripes are lost and become zeros, which few file systems survive',
  lost: 'nothing survives; the copy is an empty disk',
};

export function survivorsText(
  io: Io,
  { disks, omittedPaths }: SurvivorsReply,
  nowMs: number,
): string {
  const rows = disks.flatMap(({ name, components }) =>
    components.map((one) => [
      name,
      one.stripe,
      one.host,
      io.style(one.state === 'current' ? 'green' : 'red', one.state),
      one.lastWriteAt === null ? '-' : timeText(one.lastWriteAt, nowMs),
      one.problem ?? (one.isSource ? 'source of the copy' : ''),
    ]),
  );
  const table =
    rows.length === 0
      ? ''
      : `${columns(io, ['DISK', 'STRIPE', 'HOST', 'STATE', 'LAST WRITE', 'NOTE'], rows)}\n`;
  const lines = [
    ...disks.map(verdictOf),
    ...omittedPaths.map(
      (path) => `${path} is on shared storage; a recovered VM does not get it.\n`,
    ),
  ];
  return table + lines.join('');
}

export function recoveredText(
  original: string,
  { vm, disks, notes = [] }: RecoveredVmReply,
): string {
  const damage = disks.flatMap(({ name, unreadableBytes, unverifiedBytes }) => [
    unreadableBytes === 0
      ? ''
      : `${name}: ${roundSize(unreadableBytes)} was unreadable, and is zeros.\n`,
    unverifiedBytes === 0
      ? ''
      : `${name}: ${roundSize(unverifiedBytes)} could not be verified, and was copied as it is.\n`,
  ]);
  return (
    `Created VM ${vm.name} (id ${vm.id}) from what survives of ${original}. It is powered off.\n` +
    [...disks.filter(({ state }) => state !== 'current').map(verdictOf), ...damage].join('') +
    notes.map((note) => `${note}.\n`).join('') +
    `${original} is unchanged. If its hosts are running or come back, it may run beside ${vm.name}.\n`
  );
}

function verdictOf({ name, sizeBytes, state }: Disk): string {
  return `${name} (${roundSize(sizeBytes)}): ${verdicts[state]}.\n`;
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
