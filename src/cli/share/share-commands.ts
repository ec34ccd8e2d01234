// `holdfast share ...`: NFS shares.

import { Command } from '@commander-js/extra-typings';
import { formatSize } from '../../model/quantities.ts';
import { stayText } from '../../model/storage/bin-text.ts';
import { clientSyntax } from '../../model/vm/share-clients.ts';
import { assertConfirmed, confirmLoss, isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { withNotes } from '../shell/tables.ts';
import { type Agreed, binItemId, confirmDiscard, tellUndo } from '../shell/undo.ts';
import { showReply } from '../shell/watch.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { each } from '../values/device-arguments.ts';
import { parseSizeChange } from '../values/quantity-arguments.ts';
import { addCreate } from './share-create.ts';
import { clientNotes, shareTable, shareText } from './share-text.ts';

export function shareCommands(session: Session): Command {
  const group = new Command('share')
    .description('Create and manage NFS shares')
    .examples('holdfast share list');
  addCreate(group, session);

  group
    .command('list')
    .description('List the shares')
    .examples('holdfast share list')
    .action(() => showReply(session, { text: shareTable }, 'GET /v1/shares'));

  forShare(group, 'show')
    .description('Show a share, with its clients and the line for their fstab')
    .examples('holdfast share show files')
    .action((vm) => showReply(session, { text: shareText }, 'GET /v1/shares/:vm', { vm }));

  addChanges(group, session);
  addRemove(group, session);
  return group;
}

const forShare = (group: Command, verb: string) =>
  group.command(verb).argument('<share>', 'name or id of the share');

function addChanges(group: Command, session: Session): void {
  forShare(group, 'set')
    .description('Change who may mount a share')
    .option('--client <client>', `replace all clients: ${clientSyntax} (repeatable)`, each(String))
    .option(
      '--add-client <client>',
      'add a client, or change the options that you name (repeatable)',
      each(String),
    )
    .option('--remove-client <address>', 'remove a client (repeatable)', each(String))
    .note(
      'With `ro` a client cannot write. With `root` its root user is not mapped to nobody. In --add-client, `rw` and `noroot` remove these options.',
    )
    .examples('holdfast share set files --add-client 192.0.2.7,root --remove-client 192.0.2.0/24')
    .action(async (vm, { client, addClient, removeClient }) => {
      const body = defined({ clients: client, addClients: addClient, removeClients: removeClient });
      if (Object.keys(body).length === 0) throw new UsageError('No change was given.');
      const share = await session.call('PATCH /v1/shares/:vm', { vm, body });
      const text = `Clients of share ${share.name}: ${share.clients.join(' ') || 'none'}\n`;
      session.print(share, () => withNotes(text, clientNotes(share)));
      if (share.warning !== undefined) session.tell(`warning: ${share.warning}`);
    });

  forShare(group, 'resize')
    .description('Grow a share, also while it is mounted')
    .argument('<size>', 'the new size, such as 200GiB, or what to add, such as +50GiB')
    .note('A share cannot shrink.')
    .examples('holdfast share resize files +50GiB')
    .action(async (vm, size) => {
      const body = parseSizeChange(size);
      const begun = await session.call('POST /v1/shares/:vm/resize', { vm, body });
      const resized = await resultOf(session, begun);
      const when = resized.needsRestart ? 'after its next start' : 'after its next check';
      const text = `Share ${vm} has ${formatSize(resized.sizeBytes)}. Clients see that ${when}.\n`;
      session.print(resized, () => text);
    });
}

function addRemove(group: Command, session: Session): void {
  forShare(group, 'remove')
    .description('Stop a share, remove it, and keep it in the recycle bin')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .option('--purge', 'delete its files at once')
    .note('Unmount it first: a client that still has it mounted waits until it is back.')
    .examples('holdfast share remove files')
    .action(async (given, { yes, purge }) => {
      const { id: vm, name } = await session.call('GET /v1/shares/:vm', { vm: given });
      let agreed: Agreed = {};
      if (!yes && isInteractive(session.io)) {
        const question = `Stop and remove share ${name}`;
        agreed = await confirmDiscard(
          session,
          vm,
          { change: 'remove-share', purge },
          (forecast) => {
            const stay = stayText(forecast);
            if (stay === null) return confirmLoss(session.io, 'share remove', question);
            return assertConfirmed(session.io, `${question}? It ${stay}.`, 'The removal');
          },
        );
      }
      const removal = await session.during(
        `removing ${name}`,
        session.call('DELETE /v1/shares/:vm', { vm, query: { purge, ...agreed } }),
      );
      session.print({ removed: name, ...binItemId(removal) }, () => `Removed share ${name}.\n`);
      tellUndo(session, purge ? {} : removal);
    });
}
