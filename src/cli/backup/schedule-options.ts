// The options that `backup schedule set` and `backup job set` have in common.

import type { Command } from '@commander-js/extra-typings';
import type { Retention } from '../../model/backup/backup.ts';
import { isRepositoryName } from '../../model/backup/named-repository.ts';
import { isFrequent } from '../../model/backup/schedule.ts';
import type { BackupScheduleBody } from '../../schema/backup/schedules.ts';
import { plainName, wholeNumber } from '../shell/arguments.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { hostPath, keyFileOption, repositoryHelp, repositoryKeys } from './repository-options.ts';

type Options = ReturnType<ReturnType<typeof withScheduleOptions>['opts']>;
type Keys = Pick<BackupScheduleBody, 'keep' | 'copyTo' | 'copyKeep' | 'copyUnencrypted'>;

export function withScheduleOptions(command: Command) {
  const count = wholeNumber(0, 10_000);
  return command
    .option('--keep-last <count>', 'keep this many of its newest backups', count)
    .option('--keep-hourly <count>', 'keep its newest backup of this many hours', count)
    .option('--keep-daily <count>', 'keep its newest backup of this many days', count)
    .option('--keep-weekly <count>', 'keep its newest backup of this many weeks', count)
    .option('--keep-monthly <count>', 'keep its newest backup of this many months', count)
    .option('--keep-yearly <count>', 'keep its newest backup of this many years', count)
    .option(
      '--copy-to <repository>',
      'after each run, copy its backups to this named repository',
      plainName,
    )
    .option('--no-copy-to', 'stop copying; the copies stay')
    .option('--copy-unencrypted', 'allow the copies of encrypted backups to be plain')
    .option('--copy-keep-last <count>', 'like --keep-last, for the copies', count)
    .option('--copy-keep-hourly <count>', 'like --keep-hourly, for the copies', count)
    .option('--copy-keep-daily <count>', 'like --keep-daily, for the copies', count)
    .option('--copy-keep-weekly <count>', 'like --keep-weekly, for the copies', count)
    .option('--copy-keep-monthly <count>', 'like --keep-monthly, for the copies', count)
    .option('--copy-keep-yearly <count>', 'like --keep-yearly, for the copies', count)
    .option(
      '--calendar <event>',
      "when: daily, 02:30, 'Sat 22:00', '*:0/15', '21:00 Europe/Berlin'",
    )
    .option('--to <repository>', repositoryHelp)
    .addOption(keyFileOption())
    .option('--no-key-file', 'the new repository is not encrypted')
    .option('--verify <event>', "also verify the VM's backups this often, such as weekly")
    .option('--no-verify', 'stop verifying')
    .option('--test <event>', 'also test the new backup this often, such as monthly')
    .option('--no-test', 'stop testing')
    .option('--new-repository', 'create the repository even where the cluster misses one');
}

/** What the options leave out stays as in `old`. `absence` says that there is none, as a clause. */
export async function scheduleBody(
  session: Session,
  options: Options,
  old: BackupScheduleBody | undefined,
  absence: string,
): Promise<BackupScheduleBody> {
  const { calendar = old?.calendar, to } = options;
  if (calendar === undefined) throw new UsageError(`${absence}, so give --calendar.`);
  const at =
    to === undefined && old
      ? { repository: old.repository }
      : await repositoryKeys(session, to, undefined, '--to');
  const keyFile = unlessOff(options.keyFile ?? (!isRepositoryName(at.repository) && old?.keyFile));
  const { verify = old?.verify, test = old?.test, newRepository } = options;
  return {
    calendar,
    ...defined({ verify: unlessOff(verify), test: unlessOff(test), newRepository }),
    ...at,
    ...(options.keyFile === false && { unencrypted: true }),
    ...(keyFile && { keyFile: hostPath(keyFile, await session.isRemote()) }),
    ...retentionKeys(options, old),
  };
}

export const unlessOff = (value: string | false | undefined): string | undefined =>
  value === false ? undefined : value;

export function warnIfKeepsAll(session: Session, saved: BackupScheduleBody, noun: string): void {
  if (saved.keep !== undefined || !isFrequent(saved)) return;
  session.io.err(
    `warning: This ${noun} makes many backups, and keeps them all. Add, for example, \`--keep-last 10 --keep-daily 7\`.\n`,
  );
}

function retentionKeys(options: Options, old: Keys | undefined): Keys {
  function rules(key: 'keep' | 'copyKeep'): Retention | undefined {
    const given = {
      last: options[`${key}Last`],
      hourly: options[`${key}Hourly`],
      daily: options[`${key}Daily`],
      weekly: options[`${key}Weekly`],
      monthly: options[`${key}Monthly`],
      yearly: options[`${key}Yearly`],
    };
    // Copies without rules of their own have followed `keep`, so a first such rule adds to those.
    const isFirst = old?.copyTo !== undefined && Object.keys(defined(given)).length > 0;
    const before = old?.[key] ?? (isFirst ? old.keep : undefined);
    const left = Object.entries({ ...before, ...defined(given) }).filter(([, count]) => count > 0);
    return left.length === 0 ? undefined : Object.fromEntries(left);
  }
  const { copyTo = old?.copyTo } = options;
  // The consent was for one repository.
  const { copyUnencrypted = copyTo === old?.copyTo ? old?.copyUnencrypted : undefined } = options;
  return defined({
    keep: rules('keep'),
    ...(copyTo !== false && { copyTo, copyKeep: rules('copyKeep'), copyUnencrypted }),
  });
}
