// `holdfast vm migrate` and `holdfast vm migrations`.

import type { Command } from '@commander-js/extra-typings';
import { HoldfastError } from '../../model/errors.ts';
import { printable } from '../../model/text/printable.ts';
import type { MigrationReply, MigrationRequestBody } from '../../schema/vm/migration.ts';
import { Interrupted } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { migrationTable, timesText } from '../tables/migration.ts';
import { runBatch } from '../tasks/batch.ts';
import { selectingCommand, targetOf } from '../values/select-option.ts';
import { followMigrations } from './follow-migrations.ts';
import { bandwidth, downtime } from './migration-limits.ts';

export function addMigrate(vm: Command, session: Session): void {
  selectingCommand(vm, 'migrate')
    .description('Move a running VM to another host without stopping it')
    .option('--to <host>', 'the target (default: the best other host)')
    .option('--bandwidth <size>', 'send at most this much memory per second', bandwidth)
    .option('--max-downtime <duration>', 'the longest pause for the rest of its memory', downtime)
    .option('--no-auto-converge', 'never slow down a guest that changes its memory quickly')
    .option('--move-replicas', 'afterwards, move a replica of each disk to the target')
    .option('--no-wait', 'return when the migration is queued')
    .conflicts('select')
    .option('--cancel', "cancel the VM's migration")
    .conflicts('to', 'bandwidth', 'maxDowntime', 'autoConverge', 'moveReplicas', 'wait', 'select')
    .note(
      'The VMs of its `together` group move with it. Ctrl-C cancels the migration, and the guest keeps running where it is. `holdfast cluster migration` has the default limits.',
    )
    .examples(
      'holdfast vm migrate web',
      'holdfast vm migrate web --to h2 --bandwidth 100MiB',
      'holdfast vm migrate --select tag:prod,host:h1',
      'holdfast vm migrate web --cancel',
    )
    .action(async (given, options) => {
      const name = targetOf(given, options);
      const request = defined({
        to: options.to,
        bandwidthBytesPerSecond: options.bandwidth,
        maxDowntimeMs: options.maxDowntime,
        autoConverge: options.autoConverge ? undefined : false,
        moveReplicas: options.moveReplicas,
      });
      if (typeof name !== 'string') return runBatch(session, name, 'migrate', request);
      if (options.cancel === true) {
        await session.call('POST /v1/vms/:vm/migrate/cancel', { vm: name });
        return session.print({ cancelled: name }, () => `Cancelled the migration of VM ${name}.\n`);
      }
      if (options.wait) return migrateAndWait(session, name, request);
      session.print(await queue(session, name, request), (queued) =>
        queued
          .map((one) => `Queued the migration of VM ${one.name} from ${one.from} to ${one.to}.\n`)
          .join(''),
      );
    });

  vm.command('migrations')
    .description('List the queued, running and recent migrations')
    .addOption(watchOption())
    .examples('holdfast vm migrations', 'holdfast vm migrations --watch')
    .action(({ watch }) =>
      showReply(session, { watch, text: migrationsText }, 'GET /v1/migrations'),
    );
}

const migrationsText = (io: Io, all: readonly MigrationReply[]): string =>
  all.length === 0 ? 'There are no recent migrations.\n' : migrationTable(io, all);

async function queue(
  session: Session,
  vm: string,
  body: MigrationRequestBody,
): Promise<readonly MigrationReply[]> {
  const queued = await session.call('POST /v1/vms/:vm/migrate', { vm, body });
  for (const { warning } of queued) if (warning) session.tell(`warning: ${printable(warning)}.`);
  return queued;
}

/** A signal cancels the migration. The command still waits for the outcome, because it may be too late to cancel. A
 * second signal ends the command. */
async function migrateAndWait(
  session: Session,
  name: string,
  request: MigrationRequestBody,
): Promise<void> {
  using interrupt = interruption('The migration');
  const begun = queue(session, name, request);
  interrupt.promise
    .catch(async () => {
      interrupt.release();
      const [own] = await begun;
      await session.call('POST /v1/vms/:vm/migrate/cancel', { vm: own?.vm ?? name });
    })
    .catch(() => undefined); // the outcome shows whether it was cancelled
  const ended = await followMigrations(session, await begun);
  const moved = ended.filter(({ phase }) => phase === 'completed');
  const failure =
    ended.find(({ phase }) => phase === 'lost' || phase === 'failed') ??
    ended.find(({ phase }) => phase === 'cancelled');
  session.print(ended, () => moved.map((one) => movedText(one, request)).join(''));
  if (failure !== undefined) throw failureOf(failure, interrupt.signal.aborted);
}

function movedText(migration: MigrationReply, { moveReplicas }: MigrationRequestBody): string {
  const { name, from, to } = migration;
  const replicas = moveReplicas === true ? ' Its replicas follow in the background.' : '';
  return `Migrated VM ${name} from ${from} to ${to} ${timesText(migration)}.${replicas}\n`;
}

function failureOf(
  { name, from, to, phase, error }: MigrationReply,
  isInterrupted: boolean,
): Error {
  const stays = `\`holdfast vm show ${name}\` shows its state on ${from}.`;
  if (phase === 'cancelled') {
    const text = `The migration of VM ${name} to ${to} was cancelled`;
    return isInterrupted
      ? new Interrupted(`${text}.`, `It stays on ${from}.`)
      : new HoldfastError('migration-failed', `${text}: ${error}`, { hint: stays });
  }
  if (phase === 'lost') {
    const hint = `If only the daemon has failed, the guest goes on. Otherwise HA restarts a protected VM. \`holdfast vm why ${name}\` says which.`;
    const text = `The guest of VM ${name} went missing during its migration to ${to}: ${error}`;
    return new HoldfastError('migration-failed', text, { hint });
  }
  return new HoldfastError('migration-failed', `VM ${name} was not migrated to ${to}: ${error}`, {
    hint: stays,
  });
}
