// The task of a backup, for `backup create` and for schedules.

import { lackText } from '../../../../model/backup/losses.ts';
import { excludedTexts } from '../../../../model/backup/missing-disks.ts';
import { isRepositoryName } from '../../../../model/backup/named-repository.ts';
import { fullReadTexts } from '../../../../model/capture/full-reads.ts';
import { roundSize } from '../../../../model/quantities.ts';
import type { BackupRequest, CreatedBackupReply } from '../../../../schema/backup/create.ts';
import type { TaskDefinition } from '../../../services/dispatch/definition.ts';
import { addressOf, requireRepositories } from '../../../services/repositories/requests.ts';
import { assertAccessible } from '../../../services/vm/in-use.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { BackupOrder } from '../order.ts';
import { openTarget } from '../target.ts';
import { BackupJob } from './backup-job.ts';

export function createBackups(context: ManagerContext) {
  const { dispatcher, self, views } = context;
  const backup = dispatcher.define(backupTask(context));
  return {
    /** Creates the repository if it is new. */
    create: (nameOrId: string, request: BackupRequest, user: string | null) =>
      backup.request(nameOrId, user, async (view) => {
        const { repository: path, keyFile = null, newRepository, skipUnreadable = false } = request;
        const { pinned, note } = request;
        const { vm } = view;
        // Each host would have to know both, because any may write the backup.
        if (pinned || note) context.upgrade.require('backupPins');
        if ((views.running(view)?.host ?? self) === self) assertAccessible(view);
        const at = addressOf(request);
        const { id } = await openTarget(context, requireRepositories(context), at, newRepository);
        return {
          order: {
            vm,
            directory: path,
            repositoryId: id,
            keyFile,
            schedule: null,
            user,
            skipUnreadable,
            ...((pinned || note) && {
              annotation: { ...(pinned && { pinned }), ...(note && { note }) },
            }),
          },
        };
      }),
    run: (order: BackupOrder) => backup.startHere(order.vm, { order }),
  };
}

function backupTask(
  context: ManagerContext,
): TaskDefinition<{ order: BackupOrder }, CreatedBackupReply> {
  const { emit } = context;
  return {
    kind: 'backup.create',
    message: 'manager.backUpVm',
    whileOff: 'here',
    endsWithDaemon: true,
    describe: ({ name }, { order }) => ({
      title: `Back up VM ${name} to ${order.directory}`,
      user: order.user,
      rank: order.schedule === null ? 'user' : 'scheduled',
      cancelRole: order.user !== null && isRepositoryName(order.directory) ? 'operator' : 'admin',
      bytesVerb: 'backed up',
      isRoutine: order.reported !== undefined,
    }),
    async work({ vm, name }, { order }, task) {
      const made = await new BackupJob(context, order).run(task);
      const { id: backup, consistency, readBytes, storedBytes } = made;
      const details = { backup, schedule: order.schedule, consistency, readBytes, storedBytes };
      if (order.reported === undefined || order.reported === 'failure')
        emit('backup.created', createdText(made), { vm, name }, details);
      if (made.lacks !== undefined && order.reported !== 'success') {
        const text = `Backup ${backup} of VM ${name} ${lackText(made.lacks)}`;
        emit('backup.incomplete', text, { vm, name }, { backup, lackedBytes: made.lacks.bytes });
      }
      return made;
    },
    onFailure({ vm, name }, { order }, { code, message, subjects }) {
      const text = `The backup of VM ${name} to ${order.directory} failed: ${message}`;
      if (order.reported === undefined || order.reported === 'success')
        emit('backup.failed', text, { vm, name }, { schedule: order.schedule, code }, subjects);
    },
  };
}

function createdText({
  id,
  vmName,
  directory,
  storedBytes,
  missingDisks,
  excludedDisks,
  fullReads,
}: CreatedBackupReply): string {
  const without = missingDisks.length === 0 ? '' : `, without ${missingDisks.join(', ')}`;
  const text = `Created backup ${id} of VM ${vmName} in ${directory} (${roundSize(storedBytes)} stored)${without}`;
  const notes = [...excludedTexts(excludedDisks), ...fullReadTexts(fullReads)];
  return notes.length === 0 ? text : `${text}. ${notes.join(' ')}`;
}
