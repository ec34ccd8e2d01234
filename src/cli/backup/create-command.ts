// `holdfast backup create`.

import type { Command } from '@commander-js/extra-typings';
import { lackText } from '../../model/backup/losses.ts';
import { excludedTexts } from '../../model/backup/missing-disks.ts';
import { fullReadTexts } from '../../model/capture/full-reads.ts';
import { roundSize } from '../../model/quantities.ts';
import type { CreatedBackupReply } from '../../schema/backup/create.ts';
import type { Session } from '../shell/session.ts';
import { textLines } from '../shell/tables.ts';
import { runBatch } from '../tasks/batch.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { selectingCommand, targetOf } from '../values/select-option.ts';
import { keyFileOption, repositoryHelp, repositoryKeys } from './repository-options.ts';

export function addCreateCommand(group: Command, session: Session): void {
  selectingCommand(group, 'create', 'vm')
    .description('Back up a VM, also while it runs')
    .option('--to <repository>', repositoryHelp)
    .addOption(keyFileOption())
    .option('--new-repository', 'create the repository even where the cluster misses one')
    .option('--skip-unreadable', 'copy around blocks that no replica can read, and list them')
    .option('--pin', 'pin the backup, so that no prune removes it')
    .option('--note <text>', 'a note about the backup')
    .note(
      'A directory that is new or empty becomes a repository, encrypted if --key-file is given. Each backup is complete by itself, and stores only data that the repository does not have.',
    )
    .examples(
      'holdfast backup create web --to nas',
      'holdfast backup create --select tag:prod --to nas',
      'holdfast backup create db --to /mnt/vault --key-file /etc/holdfast/backup.key',
    )
    .action(async (given, { to, keyFile, select, dryRun, pin, ...flags }) => {
      const vm = targetOf(given, { select, dryRun });
      const at = await repositoryKeys(session, to, keyFile, '--to');
      const body = { ...at, ...flags, ...(pin && { pinned: true }) };
      if (typeof vm !== 'string') return runBatch(session, vm, 'backup', body);
      const begun = await session.call('POST /v1/vms/:vm/backups', { vm, body });
      const result = await resultOf(session, begun);
      session.print(result, createdText);
    });
}

function createdText(made: CreatedBackupReply): string {
  const { id, vmName, directory, consistency, consistencyNote } = made;
  const read = `${roundSize(made.readBytes)} of ${roundSize(made.sizeBytes)}`;
  return textLines([
    `Created backup ${id} of VM ${vmName} in ${directory}.`,
    `Read ${read}${made.incremental ? ' (only changes)' : ''}, and stored ${roundSize(made.storedBytes)}.`,
    made.reusedBytes !== undefined &&
      `Reused ${roundSize(made.reusedBytes)} of an interrupted backup.`,
    ...fullReadTexts(made.fullReads),
    consistency === 'filesystem' && 'The guest agent had frozen the file systems.',
    consistency === 'crash' && `It is crash-consistent: ${consistencyNote}.`,
    ...made.missingDisks.map((disk) => `It has no ${disk}, which was not accessible.`),
    ...excludedTexts(made.excludedDisks),
    made.pinned === true && 'It is pinned.',
    made.lacks !== undefined && `It ${lackText(made.lacks)}.`,
  ]);
}
