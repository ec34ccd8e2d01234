// Follows migrations to their end, with progress on standard error: a bar on a terminal, otherwise a line for each phase
// and every 10%.

import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { hasEnded } from '../../model/ha/migration.ts';
import type { MigrationReply } from '../../schema/vm/migration.ts';
import type { Session } from '../shell/session.ts';
import { barOf, eraseLine, redraw } from '../shell/status-line.ts';
import { partDone, phaseText } from '../tables/migration.ts';

const pollMs = 100;
/** How long the hosts may fail to answer: enough for the restart of a daemon and an election. */
const outageMs = 20_000;

/** Resolves with the migrations when all have ended. */
export async function followMigrations(
  session: Session,
  begun: readonly MigrationReply[],
): Promise<readonly MigrationReply[]> {
  const show = progressView(session);
  let migrations = begun;
  let answeredAtMs = performance.now();
  try {
    while (!migrations.every(hasEnded)) {
      show(migrations);
      await sleep(pollMs);
      try {
        migrations = await Promise.all(
          migrations.map(async (one) =>
            hasEnded(one) ? one : session.call('GET /v1/migrations/:id', { id: one.id }),
          ),
        );
        answeredAtMs = performance.now();
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (performance.now() - answeredAtMs >= outageMs) throw lostTrack(begun, error);
      }
    }
    return migrations;
  } finally {
    eraseLine(session);
  }
}

function lostTrack(migrations: readonly MigrationReply[], cause: ApiError): HoldfastError {
  const names = migrations.map(({ name }) => name).join(', ');
  const text = `The outcome of the migration of ${names} is unknown: ${cause.message}`;
  const hint = 'Run `holdfast vm migrations` or `holdfast vm list` on a host that answers.';
  return new HoldfastError('outcome-unknown', text, { cause, hint });
}

function progressView(session: Session): (migrations: readonly MigrationReply[]) => void {
  const { io, json } = session;
  const begunMs = performance.now();
  const steps = new Map<string, string>();
  return (migrations) => {
    if (json) return;
    const active = migrations.filter((one) => !hasEnded(one));
    if (!io.errIsTerminal) {
      for (const one of active) {
        const step = `${one.waitReason ?? one.phase} ${Math.floor(partDone(one) * 10)}`;
        if (steps.get(one.id) === step) continue;
        steps.set(one.id, step);
        io.err(`migrating ${one.name} to ${one.to} ... ${phaseText(one)}\n`);
      }
      return;
    }
    const shown = active.find(({ phase }) => phase !== 'queued') ?? active[0];
    if (shown === undefined) return;
    const part = migrations.reduce((sum, one) => sum + partDone(one), 0) / migrations.length;
    const seconds = Math.floor((performance.now() - begunMs) / 1000);
    const line = `${shown.name} to ${shown.to} ${barOf(part)} ${seconds} s  ${phaseText(shown)}`;
    redraw(session, line);
  };
}
