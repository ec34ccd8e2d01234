// Live migrations as text.

import { roundSize } from '../../model/quantities.ts';
import type { MigrationReply } from '../../schema/vm/migration.ts';
import type { Io } from '../shell/io.ts';
import { tableOf } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';

export function migrationTable(
  io: Io,
  migrations: readonly MigrationReply[],
  heading = 'VM',
): string {
  return tableOf(io, migrations, (one) => ({
    [heading]: one.name,
    FROM: one.from,
    TO: one.to,
    REASON: one.reason,
    STARTED: timeText(one.startedAt),
    PHASE: one.phase === 'failed' || one.phase === 'lost' ? io.style('red', one.phase) : one.phase,
    DETAILS: one.error ?? (one.phase === 'completed' ? timesText(one) : transferText(one)),
  }));
}

/** Such as `copying, 42%, 110 MiB/s`. */
export function phaseText(migration: MigrationReply): string {
  if (migration.waitReason !== undefined) return `waiting: ${migration.waitReason}`;
  return [migration.phase, transferText(migration)].filter((part) => part !== '').join(', ');
}

/** Such as `in 3.2 s, paused for 140 ms`. */
export function timesText({ startedAt, endedAt, downtimeMs }: MigrationReply): string {
  const took = `in ${(Math.max(0, (endedAt ?? startedAt) - startedAt) / 1000).toFixed(1)} s`;
  return downtimeMs === null ? took : `${took}, paused for ${Math.round(downtimeMs)} ms`;
}

/** From 0 to 1. It falls when the guest changes memory that was sent. */
export function partDone({ phase, progress }: MigrationReply): number {
  if (phase === 'switching' || phase === 'completed') return 1;
  if (progress === null || progress.totalBytes === 0) return 0;
  return Math.max(0, 1 - progress.remainingBytes / progress.totalBytes);
}

function transferText(migration: MigrationReply): string {
  const { phase, progress } = migration;
  if (phase !== 'copying' || progress === null) return '';
  const { bytesPerSecond, throttlePercent, allowedDowntimeMs } = progress;
  const rate = bytesPerSecond > 0 ? `, ${roundSize(Math.round(bytesPerSecond))}/s` : '';
  const slowed = throttlePercent > 0 ? `, guest slowed by ${throttlePercent}%` : '';
  const pause = allowedDowntimeMs === undefined ? '' : `, may pause for ${allowedDowntimeMs} ms`;
  return `${Math.floor(partDone(migration) * 100)}%${rate}${slowed}${pause}`;
}
