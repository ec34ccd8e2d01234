// `holdfast backup`: backups of VMs in a repository.

import { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { addCopyCommand } from './copy-command.ts';
import { addCreateCommand } from './create-command.ts';
import { addFileCommands } from './file-commands.ts';
import { addJobCommands } from './job-commands.ts';
import { addNamedRepositoryCommands } from './named/named-commands.ts';
import { addPinCommands } from './pin-commands.ts';
import { addRepositoryCommands } from './repository-commands.ts';
import { addExportCommand } from './restore/export-command.ts';
import { addLiveCommands } from './restore/live-commands.ts';
import { addRestoreCommand } from './restore/restore-command.ts';
import { addScheduleCommands } from './schedule-commands.ts';
import { addTestCommands } from './test-commands.ts';

export function backupCommands(session: Session): Command {
  const group = new Command('backup')
    .description('Back up VMs, restore them, and schedule backups')
    .examples('holdfast backup create web --to /mnt/backup');
  addCreateCommand(group, session);
  addRepositoryCommands(group, session);
  addPinCommands(group, session);
  addRestoreCommand(group, session);
  addLiveCommands(group, session);
  addExportCommand(group, session);
  addTestCommands(group, session);
  addCopyCommand(group, session);
  addNamedRepositoryCommands(group, session);
  addFileCommands(group, session);
  addScheduleCommands(group, session);
  addJobCommands(group, session);
  return group;
}
