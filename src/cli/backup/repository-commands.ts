// `holdfast backup list`, `verify` and `prune`. They need nothing but the repository.

import { type Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { backupIdPattern } from '../../model/backup/backup.ts';
import type { PruneTaskResult } from '../../schema/backup/results.ts';
import { plainName, wholeNumber } from '../shell/arguments.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { each } from '../values/device-arguments.ts';
import { repositoryCommand, repositoryKeys } from './repository-options.ts';
import { backupTable, pruneText, verifyText } from './repository-text.ts';

export function backupId(text: string): string {
  if (new RegExp(backupIdPattern).test(text)) return text;
  throw new InvalidArgumentError(
    'Expected the id of a backup, such as 20270131-020000-5f3a9c1e. `holdfast backup list` shows them.',
  );
}

export const backupIds = each(backupId);

export function addRepositoryCommands(group: Command, session: Session): void {
  addList(group, session);
  addVerify(group, session);
  addPrune(group, session);
}

function addList(group: Command, session: Session): void {
  repositoryCommand(group, 'list')
    .description('List the backups in a repository, oldest first')
    .argument('[vm]', 'only those of this VM, by name or id, also from before a rename')
    .option('--cluster <name>', 'only the backups that this cluster has made', plainName)
    .examples('holdfast backup list --from /mnt/backup')
    .action(async (vm, { from, keyFile, cluster }) => {
      const query = {
        ...(await repositoryKeys(session, from, keyFile)),
        ...defined({ vm, cluster }),
      };
      const list = await session.call('GET /v1/backups', { query });
      session.print(list.backups, () => backupTable(session.io, list));
      for (const { text } of list.unreadable ?? []) session.io.err(`warning: ${inline(text)}.\n`);
    });
}

function addVerify(group: Command, session: Session): void {
  repositoryCommand(group, 'verify')
    .description('Read and check the data of backups')
    .argument('[backups...]', 'ids of the backups (default: all)', backupIds)
    .option('--vm <vm>', 'only the backups of this VM')
    .option('--cluster <name>', 'only the backups that this cluster has made', plainName)
    .note('It fails if it finds damage. Later backups store the damaged data again.')
    .examples('holdfast backup verify --from /mnt/backup')
    .action(async (ids = [], { from, keyFile, vm, cluster }) => {
      const at = await repositoryKeys(session, from, keyFile);
      const which = defined({ vm, cluster, backups: ids.length === 0 ? undefined : ids });
      const begun = await session.call('POST /v1/backups/verify', { body: { ...at, ...which } });
      const result = await resultOf(session, begun);
      session.print(result, verifyText);
      if (result.damagedCount === 0) return;
      throw new ApiError({
        code: 'backup-damaged',
        message: `Found damage in ${counted(result.damagedCount, 'backup')}`,
        todo: 'Back up their VMs again. The new backups will not use the damaged data.',
      });
    });
}

function addPrune(group: Command, session: Session): void {
  const count = wholeNumber(1, 10_000);
  repositoryCommand(group, 'prune')
    .description('Remove backups, and free the data that no other backup uses')
    .argument('[backups...]', 'ids of the backups to remove, instead of --keep options', backupIds)
    .option('--vm <vm>', 'apply the --keep options only to this VM')
    .option('--cluster <name>', 'apply them to the VMs of another cluster', plainName)
    .option(
      '--time-zone <zone>',
      "the zone of their days (default: that of the VM's schedules, or UTC)",
    )
    .option('--keep-last <count>', 'keep this many of the newest backups of each VM', count)
    .option('--keep-hourly <count>', 'keep the newest backup of this many hours', count)
    .option('--keep-daily <count>', 'keep the newest backup of this many days', count)
    .option('--keep-weekly <count>', 'keep the newest backup of this many weeks', count)
    .option('--keep-monthly <count>', 'keep the newest backup of this many months', count)
    .option('--keep-yearly <count>', 'keep the newest backup of this many years', count)
    .option('--inherited', "count a lost original's backups as those of the VM restored from it")
    .option('--interrupted', 'also remove what interrupted backups keep for their next attempt')
    .option('--dry-run', 'only show what would be removed')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'A backup stays if it is pinned, or if any --keep option keeps it. An hour, a day and so on counts only if it has a backup. The VMs of other clusters are left alone, unless --cluster or the id in --vm names them. Without ids and --keep options, no backup is removed, and unused data is freed. The data of an interrupted backup stays for 36 hours.',
    )
    .examples(
      'holdfast backup prune --from /mnt/backup --keep-daily 7 --keep-monthly 6',
      'holdfast backup prune 20270131-020000-5f3a9c1e --from /mnt/backup',
    )
    .action(async (ids = [], { from, keyFile, vm, dryRun = false, yes, interrupted, ...rules }) => {
      const { cluster, timeZone, inherited } = rules;
      const { keepLast: last, keepDaily: daily, keepWeekly: weekly, keepMonthly: monthly } = rules;
      const { keepHourly: hourly, keepYearly: yearly } = rules;
      const keep = defined({ last, hourly, daily, weekly, monthly, yearly });
      const hasRules = Object.keys(keep).length > 0;
      if (ids.length > 0 && (hasRules || vm !== undefined)) {
        throw new UsageError('The ids of backups exclude --vm and the --keep options.');
      }
      if (vm !== undefined && !hasRules) throw new UsageError('--vm needs a --keep option.');
      if ((cluster ?? timeZone ?? inherited) !== undefined && !hasRules) {
        throw new UsageError('--inherited, --cluster and --time-zone need a --keep option.');
      }
      const at = await repositoryKeys(session, from, keyFile);
      const which = hasRules
        ? defined({ vm, cluster, timeZone, inherited, keep })
        : ids.length > 0 && { backups: ids };
      const prune = async (isDry: boolean): Promise<PruneTaskResult> => {
        const begun = await session.call('POST /v1/backups/prune', {
          body: { ...at, ...which, interrupted, dryRun: isDry },
        });
        return resultOf(session, begun);
      };
      async function describe(): Promise<string | null> {
        const { removed, kept } = await prune(true);
        const also = interrupted ? ' and the data of all interrupted ones' : '';
        const text = `Remove ${counted(removed, 'backup')}${also} from ${at.repository}, and keep ${kept}`;
        return removed > 0 || interrupted ? text : null;
      }
      if (!dryRun && !yes) await confirmLoss(session.io, 'backup prune', describe);
      session.print(await prune(dryRun), pruneText);
    });
}
