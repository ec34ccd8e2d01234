// `holdfast backup`: backups of VMs in a repository.

import { Command } from '@commander-js/extra-typings';
import type { OpenSession } from '../shell/command.ts';
import { examples } from '../shell/help.ts';

export function backupCommands(_open: OpenSession): Command {
  const group = new Command('backup')
    .description('Back up VMs, restore them, and schedule backups')
    .addHelpText('after', examples('holdfast backup create web --to /mnt/backup'));
  return group;
}
