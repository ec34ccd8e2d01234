// `holdfast backup copy`.

import type { Command } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { roundSize } from '../../model/quantities.ts';
import type { CopyTaskResult } from '../../schema/backup/copy.ts';
import type { Session } from '../shell/session.ts';
import { textLines } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { backupIds } from './repository-commands.ts';
import { repositoryCommand, repositoryKeys } from './repository-options.ts';

export function addCopyCommand(group: Command, session: Session): void {
  repositoryCommand(group, 'copy')
    .description('Copy backups to another repository')
    .argument('[backups...]', 'ids of the backups (default: all)', backupIds)
    .requiredOption('--to <repository>', 'name or directory of the repository that gets the copies')
    .option(
      '--to-key-file <file>',
      'the key of that directory: a file on the hosts (default: the key of --from)',
    )
    .option('--unencrypted', 'allow copies of encrypted backups to be plain')
    .option('--vm <vm>', 'only the backups of this VM')
    .option('--cluster <name>', 'only the backups of this cluster')
    .option('--new-repository', 'create the repository even where the cluster misses one')
    .option('--no-wait', 'return when the task has begun')
    .note(
      'It transfers only what is missing, also between different keys. A copy has the time of its original, and a new id. It fails if a backup is damaged, after copying the others.',
    )
    .examples(
      'holdfast backup copy --from nas --to offsite',
      'holdfast backup copy --from nas --to offsite --vm web',
    )
    .action(async (ids = [], { from, keyFile, to, toKeyFile, wait, ...plain }) => {
      const source = await repositoryKeys(session, from, keyFile);
      const target = await repositoryKeys(session, to, toKeyFile);
      const backups = ids.length === 0 ? undefined : ids;
      const begun = await session.call('POST /v1/backups/copy', {
        body: { ...source, to: target.repository, toKeyFile: target.keyFile, backups, ...plain },
      });
      if (!wait) return session.print(begun, () => `Copying backups: task ${begun.id}.\n`);
      const result = await resultOf(session, begun);
      session.print(result, () => copyText(result, target.repository));
      if (result.failed === 0) return;
      throw new ApiError({
        code: 'backup-damaged',
        message: `Could not copy ${counted(result.failed, 'backup')}`,
        todo: '',
      });
    });
}

function copyText(
  { copied, copies, present, storedBytes, reusedBytes, problems }: CopyTaskResult,
  to: string,
): string {
  const had = present === 0 ? '' : ` It had ${present} already.`;
  return textLines([
    ...copies.map(({ backup, copy }) => `${backup} -> ${copy}`),
    ...problems.map(({ backup, text }) => `${backup}: ${text}.`),
    reusedBytes !== undefined && `Reused ${roundSize(reusedBytes)} of an interrupted copy.`,
    `Copied ${counted(copied, 'backup')} to ${to}, and stored ${roundSize(storedBytes)}.${had}`,
  ]);
}
