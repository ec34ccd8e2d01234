// `holdfast backup test` and `screenshot`.

import type { Command } from '@commander-js/extra-typings';
import { backupIdPattern } from '../../model/backup/backup.ts';
import type { TestTaskResult } from '../../schema/backup/boot-test.ts';
import { replaceFile } from '../console/screenshot.ts';
import type { Session } from '../shell/session.ts';
import { textLines } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { bootTimeoutOption, holdOption, printOutcomes } from '../tasks/outcomes.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { repositoryCommand, repositoryKeys } from './repository-options.ts';

const isBackupId = (text: string): boolean => new RegExp(backupIdPattern).test(text);

export function addTestCommands(group: Command, session: Session): void {
  repositoryCommand(group, 'test')
    .description('Boot backups in temporary VMs, cut off from their networks')
    .argument('<backups...>', 'ids of the backups, or VMs for their newest backups')
    .option(
      '--private-network',
      'the copies keep their addresses, and reach each other on temporary private networks (default with several backups, or with --hold)',
    )
    .addOption(holdOption())
    .addOption(bootTimeoutOption())
    .option(
      '--storage <storage>',
      'the storage for its disks, or builtin (default: where they were)',
    )
    .option('--policy <name>', 'storage policy of its disks (default: what they had)')
    .option('--salvage', 'accept zeros for the blocks that a backup lacks')
    .option('--no-wait', 'return when the task has begun')
    .note(
      'The test passes when the guest agent answers. In any case, it keeps a screenshot in the repository and removes the VM. A single backup has no network. Several start in order. Ctrl-C ends only the wait; `holdfast task cancel` ends the task.',
    )
    .examples(
      'holdfast backup test web --from /mnt/backup',
      'holdfast backup test db web --from /mnt/backup --hold 30min',
    )
    .action(async (all, options) => {
      const {
        from,
        keyFile,
        timeout: timeoutMs,
        wait,
        privateNetwork,
        hold,
        ...placement
      } = options;
      const at = await repositoryKeys(session, from, keyFile);
      const [given = ''] = all;
      if (all.length > 1 || privateNetwork || hold !== undefined) {
        const which = { backups: all.filter(isBackupId), vms: all.filter((it) => !isBackupId(it)) };
        const body = { ...at, ...which, ...placement, timeoutMs, holdMs: hold };
        const begun = await session.call('POST /v1/backups/group-test', { body });
        if (wait) return printOutcomes(session, await resultOf(session, begun), 'passed');
        return session.print(begun, () => `Testing ${inline(all.join(', '))}: task ${begun.id}.\n`);
      }
      const which = isBackupId(given) ? { backup: given } : { vm: given };
      const begun = await session.call('POST /v1/backups/test', {
        body: { ...at, ...which, ...placement, timeoutMs },
      });
      if (!wait) return session.print(begun, () => `Testing ${given}: task ${begun.id}.\n`);
      const place = `--from ${at.repository}${at.keyFile ? ` --key-file ${at.keyFile}` : ''}`;
      session.print(await resultOf(session, begun), (result) => passedText(result, place));
    });
  repositoryCommand(group, 'screenshot')
    .description("Save the display at the end of a backup's last test as a PNG file")
    .argument('<backup>', 'id of the backup')
    .argument('[file]', 'the file (default: BACKUP.png)')
    .examples('holdfast backup screenshot 20270131-020000-5f3a9c1e --from /mnt/backup')
    .action(async (backup, given, { from, keyFile }) => {
      const query = await repositoryKeys(session, from, keyFile);
      const { png } = await session.call('GET /v1/backups/:backup/screenshot', { backup, query });
      const file = given ?? `${backup}.png`;
      await replaceFile(file, Buffer.from(png, 'base64'));
      session.print({ file }, () => `Saved the screenshot to ${inline(file)}.\n`);
    });
}

function passedText(result: TestTaskResult, repositoryOptions: string): string {
  const { backup, vmName, restoreMs, bootMs, hasScreenshot } = result;
  const seconds = (ms: number): string => `${Math.ceil(ms / 1000)} s`;
  return textLines([
    `Backup ${backup} of VM ${vmName} has passed: the restore took ${seconds(restoreMs)}, and the guest answered ${seconds(bootMs)} later.`,
    hasScreenshot &&
      `To see its display: \`holdfast backup screenshot ${backup} ${repositoryOptions}\`.`,
  ]);
}
