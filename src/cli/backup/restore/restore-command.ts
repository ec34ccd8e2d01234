// `holdfast backup restore`: into a new VM, over the disks of an existing one, or for a whole cluster.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { ApiError } from '../../../api/client/client.ts';
import { restoresPerHost } from '../../../model/backup/backup.ts';
import { lackText } from '../../../model/backup/losses.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { foreignBackupText } from '../../../model/irreversible.ts';
import { parsePools } from '../../../model/standby/mappings.ts';
import { stayText } from '../../../model/storage/bin-text.ts';
import { restorableText } from '../../../model/text/restore-words.ts';
import type { ReplaceRequestBody, RestoreAllRequestBody } from '../../../schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../schema/backup/results.ts';
import type { TaskReply } from '../../../schema/tasks.ts';
import { wholeNumber } from '../../shell/arguments.ts';
import { assertConfirmed, confirm, isInteractive } from '../../shell/confirm.ts';
import { Interrupted, UsageError } from '../../shell/failure.ts';
import { vmName } from '../../shell/names.ts';
import type { Session } from '../../shell/session.ts';
import { defined } from '../../shell/settings.ts';
import { inline } from '../../shell/terminal.ts';
import { counted, timeText } from '../../shell/texts.ts';
import { binItemId, confirmDiscard, tellUndo } from '../../shell/undo.ts';
import { resultOf } from '../../tasks/wait-for-task.ts';
import { filterIpArgument } from '../../values/device-arguments.ts';
import { poolOption } from '../../values/mapping-options.ts';
import { backupId } from '../repository-commands.ts';
import { repositoryCommand, repositoryKeys } from '../repository-options.ts';
import { untilRestored } from './live-commands.ts';
import { lossReport, outcomeTable } from './restore-text.ts';

export function addRestoreCommand(group: Command, session: Session): void {
  restoreCommand(group).action(async (backup, options) => {
    const {
      from,
      keyFile,
      wait,
      yes,
      all,
      replace,
      as: name,
      vm: vms,
      filterIp,
      pool,
      purge,
      ...plain
    } = options;
    if (
      !all &&
      (plain.cluster ?? vms ?? plain.before ?? plain.perHost ?? plain.dryRun) !== undefined
    ) {
      throw new UsageError('--cluster, --vm, --before, --per-host and --dry-run need --all.');
    }
    if (plain.removeSnapshots && replace === undefined)
      throw new UsageError('--remove-snapshots needs --replace.');
    if (plain.lostBytes !== undefined && replace === undefined)
      throw new UsageError('--lost-bytes needs --replace.');
    if (purge && replace === undefined) throw new UsageError('--purge needs --replace.');
    if ((backup === undefined) === !all)
      throw new UsageError('Give either the id of a backup, or --all.');
    const body = {
      ...(await repositoryKeys(session, from, keyFile)),
      ...plain,
      ...(pool && { pools: parsePools(pool.join()) }),
    };
    if (backup === undefined) {
      const wanted = { ...body, ...defined({ vms }) };
      if (!wanted.dryRun) await showPlan(session, wanted, yes === true);
      return restoreAll(session, wanted, wait);
    }
    const begun =
      replace === undefined
        ? await session.call('POST /v1/backups/:backup/restore', {
            backup,
            body: { ...body, name, addresses: filterIp },
          })
        : await beginReplacement(
            session,
            replace,
            { ...body, backup, ...(purge && { purge }) },
            yes === true,
          );
    const where = replace === undefined ? 'as' : 'over the disks of';
    if (plain.live) return followLive(session, await resultOf(session, begun), wait, where);
    if (!wait) return session.print(begun, () => `Restoring ${backup}: task ${begun.id}.\n`);
    const result = await resultOf(session, begun);
    const { vm: id, binItem: _, whyNotKept: __, ...vm } = result;
    const text = `Restored backup ${backup} ${where} VM ${vm.name} (id ${id}). It is powered off.\n`;
    session.print({ id, ...vm, ...binItemId(result) }, () => text + lossReport(vm.lost));
    for (const one of vm.notes) session.tell(`note: ${inline(one)}.`);
    tellUndo(session, result);
  });
}

async function followLive(
  session: Session,
  result: RestoreTaskResult,
  wait: boolean,
  where: string,
): Promise<void> {
  const { vm: id, startError, binItem: _, whyNotKept: __, ...vm } = result;
  for (const one of vm.notes) session.tell(`note: ${inline(one)}.`);
  tellUndo(session, result);
  if (vm.laterBinItem !== undefined)
    session.tell(
      `To undo this once the restore has ended: holdfast bin restore ${vm.laterBinItem}`,
    );
  if (startError !== undefined) {
    const hint = advise`Remove the cause, and run ${action('POST /v1/vms/:vm/start', { vm: vm.name })}.`;
    throw new HoldfastError(
      'conflict',
      `VM ${vm.name} is being restored, but has not started: ${startError}`,
      { hint },
    );
  }
  const started = `Started VM ${vm.name} (id ${id}) on ${vm.host}. Its disks are being filled.`;
  if (!wait) return session.print({ id, ...vm }, () => `${started}\n`);
  session.tell(`${started} Ctrl-C ends only the wait.`);
  await untilRestored(session, id);
  session.print({ id, ...vm }, () => `Restored backup ${vm.backup} ${where} VM ${vm.name}.\n`);
}

function restoreCommand(group: Command) {
  const identity = new Option(
    '--identity <identity>',
    "its MAC addresses and UUID; required for another cluster's VM, which keep displaces (default: keep; without --live, new if another VM has them)",
  );
  const replace = new Option('--replace <vm>', 'replace the disks of this powered-off VM');
  const all = new Option('--all', 'restore each missing VM from its newest intact backup');
  return repositoryCommand(group, 'restore')
    .description("Create VMs from backups, or replace a VM's disks")
    .argument('[backup]', 'id of the backup', backupId)
    .option('--as <name>', 'name of the new VM (default: the name that it had)', vmName)
    .option(
      '--storage <storage>',
      'the storage for its disks, or builtin (default: where they were)',
    )
    .option('--policy <name>', 'storage policy of its disks (default: what they had)')
    .option('--project <project>', 'project of the new VM (default: the one that it had)')
    .option('--bridge <bridge>', 'connect its bridged network cards to this bridge')
    .option(
      '--filter-ip <addresses>',
      'IP addresses that the filter of a card allows: [nicN,]ADDRESS[,ADDRESS...] (repeatable)',
      filterIpArgument,
    )
    .addOption(poolOption().conflicts('replace'))
    .addOption(identity.choices(['keep', 'new'] as const))
    .option('--allow-degraded', 'create it even if too few hosts are up for its policy')
    .option('--live', 'start the VM at once, and fill its disks meanwhile')
    .option(
      '--salvage',
      'write zeros for what the backup lacks, and without --live for what is damaged',
    )
    .option(
      '--lost-bytes <bytes>',
      'with --replace --salvage: the most that may be lost (default: what the backup is known to lack)',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(
      replace.conflicts(['as', 'project', 'bridge', 'identity', 'allowDegraded', 'filterIp']),
    )
    .option('--remove-snapshots', 'with --replace: accept that the VM loses its snapshots')
    .option('--purge', 'with --replace: do not keep the replaced disks in the recycle bin')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .addOption(all.conflicts(['as', 'project', 'replace', 'filterIp']))
    .option('--cluster <cluster>', 'with --all: whose VMs, by name or id, if there are several')
    .option('--vm <vm...>', 'with --all: only these VMs')
    .option('--before <time>', 'with --all: only backups from before this time (UTC)', instant)
    .option(
      '--per-host <count>',
      `with --all: how many VMs each host restores at a time (default: ${restoresPerHost.default})`,
      wholeNumber(1, restoresPerHost.max),
    )
    .option('--dry-run', 'with --all: only show what would be restored')
    .option('--no-wait', 'return when the task has begun; with --live, when the VMs have started')
    .note(
      'Without --live, a restored VM is powered off. A restore that fails creates and replaces nothing. Ctrl-C ends only the wait; `holdfast task cancel` ends the task, and `holdfast backup live cancel` a live restore.',
    )
    .examples(
      'holdfast backup restore 20270131-020000-5f3a9c1e --from /mnt/backup --as web2',
      'holdfast backup restore 20270131-020000-5f3a9c1e --from /mnt/backup --replace web',
      'holdfast backup restore 20270131-020000-5f3a9c1e --from /mnt/backup --live',
      'holdfast backup restore --all --from /mnt/backup --identity keep --dry-run',
    );
}

/** Without a zone it is UTC, as in `backup list`. */
function instant(text: string): number {
  const [, day, time = '00:00', zone = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(?:[T ]([\d:]+)(Z|[+-][\d:]+)?)?$/.exec(text) ?? [];
  const ms = day === undefined ? Number.NaN : Date.parse(`${day}T${time}${zone}`);
  if (ms >= 0) return ms;
  throw new InvalidArgumentError('Expected a time such as 2027-01-31 or 2027-01-31T14:00.');
}

async function beginReplacement(
  session: Session,
  vm: string,
  body: ReplaceRequestBody,
  isConfirmed: boolean,
): Promise<TaskReply<RestoreTaskResult>> {
  if (!isConfirmed && isInteractive(session.io)) {
    const query = { repository: body.repository, ...defined({ keyFile: body.keyFile }) };
    const { backups } = await session.call('GET /v1/backups', { query });
    const found = backups.find(({ id }) => id === body.backup);
    const source = found
      ? `${found.vmName} from ${timeText(found.createdAt)}`
      : `backup ${body.backup}`;
    const when = body.live ? ' when the restore has ended' : '';
    const lack = found?.lacks ? `The backup ${lackText(found.lacks)}. ` : '';
    const target = await session.call('GET /v1/vms/:vm', { vm });
    const foreign = found ? foreignBackupText(found, target) : '';
    const agreed = await confirmDiscard(
      session,
      vm,
      { change: 'restore', purge: body.purge },
      (forecast) => {
        const fate = stayText(forecast) ?? `is lost${when}`;
        const question = `${foreign}${lack}Replace the disks of VM ${vm} with those of ${source}? Their present content ${fate}.`;
        return assertConfirmed(
          session.io,
          inline(question),
          'The restore',
          'Nothing was replaced.',
        );
      },
    );
    return session.call('POST /v1/vms/:vm/restore', { vm, body: { ...body, ...agreed } });
  }
  return session.call('POST /v1/vms/:vm/restore', { vm, body });
}

/** A repository also has the VMs that were removed long ago, so a user at a terminal is asked. */
async function showPlan(
  session: Session,
  body: RestoreAllRequestBody,
  isConfirmed: boolean,
): Promise<void> {
  const { io } = session;
  const asks = !isConfirmed && isInteractive(io);
  if (session.json && !asks) return;
  const begun = await session.call('POST /v1/backups/restore-all', {
    body: { ...body, dryRun: true },
  });
  const plan = await resultOf(session, begun);
  const what = restorableText(plan);
  if (what === '') return;
  io.err(`${outcomeTable(io, plan)}\n`);
  if (asks && !(await confirm(io, `Restore ${what}?`))) {
    throw new Interrupted('The restore was not confirmed.', 'To restore only some VMs, give --vm.');
  }
}

async function restoreAll(
  session: Session,
  body: RestoreAllRequestBody,
  wait: boolean,
): Promise<void> {
  const begun = await session.call('POST /v1/backups/restore-all', { body });
  if (!wait && !body.live)
    return session.print(begun, () => `Restoring the VMs: task ${begun.id}.\n`);
  const result = await resultOf(session, begun);
  const isFilling =
    body.live && !body.dryRun && result.vms.some(({ outcome }) => outcome === 'restored');
  const remark = isFilling ? '\nTheir disks are being filled: `holdfast backup live list`.\n' : '';
  session.print(result, () => outcomeTable(session.io, result) + remark);
  const failed = result.vms.filter(({ outcome }) => outcome === 'failed').length;
  if (failed === 0) {
    const filling = body.live && wait && !body.dryRun ? result.vms : [];
    for (const { vm } of filling) if (vm !== null) await untilRestored(session, vm);
    return;
  }
  throw new ApiError({
    code: 'conflict',
    message: `${counted(failed, 'VM')} could not be restored`,
    todo: 'Remove the causes, and run the command again. It skips the VMs that are present.',
  });
}
