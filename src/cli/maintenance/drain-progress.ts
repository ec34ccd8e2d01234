// Shows the progress of a host or a site that is being emptied on standard error: one line that is rewritten on a terminal, and
// otherwise a line for each change.

import { setTimeout as sleep } from 'node:timers/promises';
import {
  estimateText,
  lateShutdownText,
  restartText,
  shutdownMigrateMs,
  stuckText,
} from '../../model/ha/evacuation.ts';
import type { MaintenanceReply } from '../../schema/cluster/maintenance.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { eraseLine, redraw } from '../shell/status-line.ts';
import { tableOf } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';

export const pollMs = 250;
export const maxWaitMs = 7 * 24 * 3_600_000;

export async function withProgressLine<Value>(
  session: Session,
  work: (show: (text: string) => void) => Promise<Value>,
): Promise<Value> {
  let shown = '';
  const show = (text: string): void => {
    if (text === shown) return;
    shown = text;
    if (session.io.errIsTerminal) redraw(session, `${text} ...`);
    else session.tell(`${text} ...`);
  };
  return work(show).finally(() => eraseLine(session));
}

/** Asks for the status again and again, until `progressOf` returns null or the time is up. */
export function untilSettled<Status>(
  session: Session,
  begun: Status,
  timeoutMs: number,
  progressOf: (status: Status) => { readonly text: string; readonly pauseMs: number } | null,
  ask: () => Promise<Status>,
): Promise<Status> {
  const deadlineMs = performance.now() + timeoutMs;
  return withProgressLine(session, async (show) => {
    for (let status = begun; ; status = await ask()) {
      const progress = progressOf(status);
      if (progress === null || performance.now() >= deadlineMs) return status;
      show(progress.text);
      await sleep(progress.pauseMs);
    }
  });
}

/** How long a command with `--no-wait` and `--timeout` waits at most. */
export function waitLimitMs(wait: boolean, timeoutMs: number | undefined): number {
  if (!wait && timeoutMs !== undefined)
    throw new UsageError('--timeout and --no-wait exclude each other.');
  return timeoutMs ?? Number.POSITIVE_INFINITY;
}

export const unconfirmedText = (host: string): string =>
  `${host} has not confirmed this. It does when it is reachable.`;

/** The line about the VMs that have left, if there are any. */
export function awayLines(isOn: boolean, away: readonly string[]): string[] {
  const title = isOn ? 'VMs that return after the maintenance' : 'Returning';
  return away.length === 0 ? [] : [`${title}: ${away.join(', ')}`];
}

/** Such as `3 VMs left, web to h2 (40%)`. A log gets no percentages, which would fill it. */
export function remainingText({ io }: Session, vms: MaintenanceReply['vms']): string {
  const moving = vms
    .filter(({ state }) => state === 'migrating')
    .slice(0, 2)
    .map(({ name, to, percent }) => {
      return `${name} to ${to}${percent === null || !io.errIsTerminal ? '' : ` (${percent}%)`}`;
    });
  const waiting = vms
    .filter(({ state, to }) => state === 'pending' && to !== null)
    .slice(0, 1)
    .map(({ name, problem }) => `${name} waits: ${problem}`);
  return [`${counted(vms.length, 'VM')} left`, ...moving, ...waiting].join(', ');
}

export function remainingTable(io: Io, vms: MaintenanceReply['vms']): string {
  return tableOf(io, vms, ({ name, state, to, percent, problem }) => ({
    VM: name,
    STATE: state === 'blocked' ? io.style('red', state) : state,
    DETAIL: state === 'migrating' ? `to ${to}, ${percent ?? 0}%` : (problem ?? ''),
  }));
}

/** Warns if a shutdown of the host would not migrate all its guests, or not in time. Never rejects. */
export async function warnOfLateShutdown(
  session: Session,
  host: string,
  timeoutMs?: number,
): Promise<void> {
  const status = await session.call('GET /v1/hosts/:host/maintenance', { host }).catch(() => null);
  for (const vm of status?.restarts ?? []) session.io.err(`Warning: ${restartText(host, vm)}\n`);
  for (const vm of status?.stuck ?? []) session.io.err(`Warning: ${stuckText(host, vm)}\n`);
  if (
    status?.estimate === undefined ||
    status.estimate.durationMs <= (timeoutMs ?? shutdownMigrateMs)
  )
    return;
  session.io.err(
    `Warning: ${estimateText(host, status.estimate, status.stuck)} ${lateShutdownText(timeoutMs)}\n`,
  );
}
