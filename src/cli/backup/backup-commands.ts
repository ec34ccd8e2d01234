// `holdfast backup`: backups of VMs in a repository.

import { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../shell/command.ts';
import { examples } from '../shell/help.ts';
import { addCreateCommand } from './create-command.ts';
import { addRepositoryCommands } from './repository-commands.ts';
import { addScheduleCommands } from './schedule-commands.ts';

export function backupCommands(open: OpenSession): Command {
  const group = new Command('backup')
    .description('Back up VMs, restore them, and schedule backups')
    .addHelpText('after', examples('holdfast backup create web --to /mnt/backup'));
  addCreateCommand(group, open);
  addRepositoryCommands(group, open);
  addScheduleCommands(group, open);
  return group;
}
