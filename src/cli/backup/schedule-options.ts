// The options of `backup schedule set` that say what is kept, and where it is copied.

import type { Command } from '@commander-js/extra-typings';
import type { Retention } from '../../model/backup/backup.ts';
import type { BackupScheduleBody } from '../../schema/backup/schedules.ts';
import { plainName, wholeNumber } from '../shell/arguments.ts';
import { defined } from '../shell/settings.ts';

type Options = ReturnType<ReturnType<typeof withRetentionOptions>['opts']>;
type Keys = Pick<BackupScheduleBody, 'keep' | 'copyTo' | 'copyKeep'>;

export function withRetentionOptions(command: Command) {
  const count = wholeNumber(0, 10_000);
  return command
    .option('--keep-last <count>', 'keep this many of its newest backups', count)
    .option('--keep-daily <count>', 'keep its newest backup of this many days', count)
    .option('--keep-weekly <count>', 'keep its newest backup of this many weeks', count)
    .option('--keep-monthly <count>', 'keep its newest backup of this many months', count)
    .option(
      '--copy-to <repository>',
      'after each run, copy its backups to this named repository',
      plainName,
    )
    .option('--no-copy-to', 'stop copying; the copies stay')
    .option('--copy-keep-last <count>', 'like --keep-last, for the copies', count)
    .option('--copy-keep-daily <count>', 'like --keep-daily, for the copies', count)
    .option('--copy-keep-weekly <count>', 'like --keep-weekly, for the copies', count)
    .option('--copy-keep-monthly <count>', 'like --keep-monthly, for the copies', count);
}

/** What the options leave out stays as in `old`. */
export function retentionKeys(options: Options, old: Keys | undefined): Keys {
  function rules(key: 'keep' | 'copyKeep'): Retention | undefined {
    const given = {
      last: options[`${key}Last`],
      daily: options[`${key}Daily`],
      weekly: options[`${key}Weekly`],
      monthly: options[`${key}Monthly`],
    };
    const left = Object.entries({ ...old?.[key], ...defined(given) }).filter(
      ([, count]) => count > 0,
    );
    return left.length === 0 ? undefined : Object.fromEntries(left);
  }
  const { copyTo = old?.copyTo } = options;
  return defined({
    keep: rules('keep'),
    ...(copyTo !== false && { copyTo, copyKeep: rules('copyKeep') }),
  });
}
