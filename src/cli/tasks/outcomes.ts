// What the commands share that run one task for several VMs: the table of its outcomes, and the options of tests.

import { Option } from '@commander-js/extra-typings';
import { sentence } from '../../model/text/sentence.ts';
import type { Outcome } from '../../schema/standby/promotion.ts';
import { timeText } from '../history/time-argument.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { columns, withNotes } from '../shell/tables.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

export const maxHoldMs = 86_400_000;

/** It has no `createdAt` if its data never comes from a backup. */
export type ShownOutcome = Pick<Outcome, 'name' | 'elapsedMs' | 'error' | 'notes'> &
  Partial<Pick<Outcome, 'createdAt'>>;

export function bootTimeoutOption() {
  return new Option(
    '--timeout <duration>',
    'how long the guest may take to answer (default: 10min)',
  ).argParser(durationUpTo(86_400_000));
}

export function holdOption() {
  return new Option(
    '--hold <duration>',
    'then keep the copies running for this long, for their consoles and agents',
  ).argParser(durationUpTo(maxHoldMs));
}

export const pointText = (createdAt: number | null): string =>
  createdAt === null ? '-' : timeText(createdAt).slice(0, 19);

/** Throws if a VM has failed. */
export function printOutcomes(
  session: Session,
  result: { readonly vms: readonly ShownOutcome[] },
  success: string,
): void {
  const { io } = session;
  const rows = result.vms.map(({ name, error, createdAt, elapsedMs }) => [
    name,
    error === null ? io.style('green', success) : io.style('red', 'failed'),
    ...(createdAt === undefined ? [] : [pointText(createdAt)]),
    `${(elapsedMs / 1000).toFixed(1)} s`,
  ]);
  const remarks = [
    ...result.vms.flatMap(({ name, notes }) => notes.map((note) => `${name}: ${note}.`)),
    ...result.vms.flatMap(({ name, error }) =>
      error ? `${name}: ${sentence(error.message)} ${error.todo}`.trim() : [],
    ),
  ];
  const point = result.vms.every((one) => 'createdAt' in one) ? ['DATA AS OF (UTC)'] : [];
  const table = columns(io, ['NAME', 'RESULT', ...point, 'DONE AFTER'], rows);
  session.print(result, () => withNotes(table, remarks));
  if (result.vms.some(({ error }) => error !== null)) throw new AlreadyReported();
}
