// `holdfast backup pin`, `unpin` and `note`.

import type { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { inline } from '../shell/terminal.ts';
import { backupId } from './repository-commands.ts';
import { repositoryCommand, repositoryKeys } from './repository-options.ts';

const example = '20270131-020000-5f3a9c1e';

const descriptions = {
  pin: 'Keep a backup from every prune',
  unpin: 'Let prunes remove a pinned backup again',
};

export function addPinCommands(group: Command, session: Session): void {
  for (const verb of ['pin', 'unpin'] as const) {
    repositoryCommand(group, verb)
      .description(descriptions[verb])
      .argument('<backup>', 'id of the backup', backupId)
      .examples(`holdfast backup ${verb} ${example} --from nas`)
      .action(async (backup, { from, keyFile }) => {
        const body = await repositoryKeys(session, from, keyFile);
        const now = await session.call(`POST /v1/backups/:backup/${verb}`, { backup, body });
        session.print(now, () => `Backup ${backup} of VM ${inline(now.vmName)} is ${verb}ned.\n`);
        if (now.pinned && now.isForeign) {
          session.io.err(
            `warning: Cluster ${inline(now.cluster)} has made it, and ignores the pin if it runs release 0.8.0.\n`,
          );
        }
      });
  }
  repositoryCommand(group, 'note')
    .description('Set or remove the note of a backup')
    .argument('<backup>', 'id of the backup', backupId)
    .argument('<text>', 'one line; "" removes the note')
    .examples(`holdfast backup note ${example} 'Before the upgrade' --from nas`)
    .action(async (backup, note, { from, keyFile }) => {
      const body = { ...(await repositoryKeys(session, from, keyFile)), note };
      const now = await session.call('PUT /v1/backups/:backup/note', { backup, body });
      session.print(
        now,
        () => `${note === '' ? 'Removed' : 'Set'} the note of backup ${backup}.\n`,
      );
    });
}
