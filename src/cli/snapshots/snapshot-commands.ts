// `holdfast snapshot`: points in time to which a VM can return.

import { Command } from '@commander-js/extra-typings';
import { ApiError } from '../../api/client/client.ts';
import { stayText } from '../../model/storage/bin-text.ts';
import { promiseText, warningText } from '../../model/storage/snapshot-expiry-text.ts';
import { expiryLimits, maxSnapshots } from '../../model/vm/snapshot.ts';
import { assertConfirmed, confirmLoss, isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { vmCommand } from '../shell/subjects.ts';
import { timeText } from '../shell/texts.ts';
import { type Agreed, binItemId, confirmDiscard, tellUndo } from '../shell/undo.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { pendingText } from '../tables/pending.ts';
import { revertQuestion, snapshotTable } from '../tables/snapshot.ts';
import { runBatch } from '../tasks/batch.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { durationBetween, durationUpTo } from '../values/quantity-arguments.ts';
import { selectingCommand, targetOf } from '../values/select-option.ts';

export function snapshotCommands(session: Session): Command {
  const group = new Command('snapshot')
    .description('Take snapshots of VMs, and revert to them')
    .examples('holdfast snapshot create db before-upgrade');
  addCreateAndList(group, session);
  addHousekeeping(group, session);
  addRevertAndRemove(group, session);
  return group;
}

const expiryTime = durationBetween(expiryLimits.minMs, expiryLimits.maxMs);
const expiryOrNever = (text: string): number | 'never' =>
  text === 'never' ? text : expiryTime(text);

function addCreateAndList(group: Command, session: Session): void {
  selectingCommand(group, 'create', 'vm')
    .description('Take a snapshot of all disks of a VM, also while it runs')
    .argument('[name]', 'name of the snapshot (default: snap1, snap2 and so on)')
    .option('--name <name>', 'name of the snapshot, for use with --select')
    .option('--description <text>', 'a note of at most 200 characters, which `snapshot list` shows')
    .option('--memory', "save the running guest's memory too, so that it continues after a revert")
    .option('--expires <time>', 'remove it after this time, such as 3d or 12h', expiryOrNever)
    .note(
      `A VM has at most ${maxSnapshots} snapshots. They are on the same storage as its disks, so they are no backup.`,
    )
    .examples(
      'holdfast snapshot create db',
      'holdfast snapshot create db before-upgrade --description "PostgreSQL 15"',
      'holdfast snapshot create db --memory --expires 3d',
      'holdfast snapshot create --select tag:prod --name before-upgrade',
    )
    .action(async (given, name, { expires = 'never', select, dryRun, ...options }) => {
      const vm = targetOf(given, { select, dryRun });
      if (name !== undefined && options.name !== undefined)
        throw new UsageError("The snapshot's name is given twice.");
      const expiresInMs = expires === 'never' ? undefined : expires;
      const body = { name, expiresInMs, ...options };
      if (typeof vm !== 'string') return runBatch(session, vm, 'snapshot', body);
      const begun = await session.call('POST /v1/vms/:vm/snapshots', { vm, body });
      const { snapshot } = await resultOf(session, begun);
      const fate = expiresInMs === undefined ? '' : ` It ${promiseText(expiresInMs)}.`;
      session.print({ vm, snapshot }, () => `Created snapshot ${snapshot} of VM ${vm}.${fate}\n`);
    });
  group
    .command('list')
    .description('List snapshots with their age, space and expiry, oldest first')
    .argument('[vm]', 'only the snapshots of this VM')
    .addOption(watchOption())
    .note(
      'USED is one copy of what was written between a snapshot and the next, and of its memory.',
    )
    .examples('holdfast snapshot list', 'holdfast snapshot list db')
    .action(async (vm, { watch }) => {
      await showView(session, {
        watch,
        load: (client) =>
          vm === undefined
            ? client.call('GET /v1/snapshots')
            : client.call('GET /v1/vms/:vm/snapshots', { vm }),
        text: (snapshots) => snapshotTable(session.io, vm, snapshots),
      });
    });
}

function addHousekeeping(group: Command, session: Session): void {
  vmCommand(group, 'set', 'vm')
    .description('Set or clear the expiry of a snapshot')
    .argument('[snapshot]', 'name of the snapshot (default: the only one)')
    .requiredOption(
      '--expires <time>',
      'a time from now, such as 3d or 12h, or never',
      expiryOrNever,
    )
    .examples(
      'holdfast snapshot set db before-upgrade --expires 14d',
      'holdfast snapshot set db before-upgrade --expires never',
    )
    .action(async (vm, wanted, { expires }) => {
      const snapshot = wanted ?? (await onlyOf(session, vm, 'set'));
      const body = { expiresInMs: expires === 'never' ? null : expires };
      const changed = await session.call('PATCH /v1/vms/:vm/snapshots/:snapshot', {
        vm,
        snapshot,
        body,
      });
      session.print(
        { vm, ...changed },
        () => `Snapshot ${snapshot} of VM ${vm} ${promiseText(changed.expiresInMs)}.\n`,
      );
    });
  group
    .command('warn-after')
    .description('Show or set the age from which the status warns of a snapshot without an expiry')
    .argument('[time]', 'such as 3d; 0 turns the warning off', durationUpTo(expiryLimits.maxMs))
    .examples('holdfast snapshot warn-after', 'holdfast snapshot warn-after 3d')
    .action(async (afterMs) => {
      const line = (setting: { afterMs: number }): string => `${warningText(setting.afterMs)}.\n`;
      if (afterMs === undefined)
        return session.print(await session.call('GET /v1/cluster/snapshot-warning'), line);
      const change = await session.call('PUT /v1/cluster/snapshot-warning', { body: { afterMs } });
      session.print(change, () => line(change) + pendingText(session.io, change));
    });
}

function addRevertAndRemove(group: Command, session: Session): void {
  vmCommand(group, 'revert', 'vm')
    .description('Revert a VM to a snapshot, and keep its present state in the recycle bin')
    .argument('[snapshot]', 'name of the snapshot (default: the newest)')
    .option('--remove-later', 'remove the snapshots that were taken after it')
    .option(
      '--purge',
      'discard the present state at once, and purge the items of the recycle bin that are in the way',
    )
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'The VM also gets the hardware and the disks that it had then, so disks that were added since are removed. A running guest is killed, and the VM is started again. With a snapshot that has memory, the guest continues from there instead of booting. The snapshot stays.',
    )
    .examples('holdfast snapshot revert db before-upgrade')
    .action(async (vm, wanted, { removeLater = false, yes, purge }) => {
      const client = await session.client();
      const snapshot = wanted ?? (await newestOf(session, vm));
      let agreed: Agreed = {};
      if (yes !== true && isInteractive(session.io)) {
        const query = { change: 'revert', of: snapshot, purge } as const;
        agreed = await confirmDiscard(session, vm, query, async (forecast) => {
          const stay = stayText(forecast);
          const question = revertQuestion(await client.vm(vm), snapshot, removeLater, stay);
          if (question !== null)
            await assertConfirmed(session.io, question, 'The revert', `VM ${vm} is unchanged.`);
        });
      }
      const begun = await session.call('POST /v1/vms/:vm/snapshots/:snapshot/revert', {
        vm,
        snapshot,
        body: { removeLater, ...(purge && { purge }), ...agreed },
      });
      const { notes = [], ...result } = await resultOf(session, begun);
      session.print(
        { vm, snapshot, ...binItemId(result) },
        () => `Reverted VM ${vm} to snapshot ${snapshot}.\n`,
      );
      for (const one of notes) session.tell(`note: ${one}.`);
      tellUndo(session, result);
    });
  vmCommand(group, 'remove', 'vm')
    .description('Remove a snapshot; the VM keeps its present data')
    .argument('[snapshot]', 'name of the snapshot (default: the only one)')
    .option('--purge', 'also purge the items of the recycle bin that build on it')
    .option('--no-wait', 'return while its layers are being merged')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      'Ctrl-C ends only the wait. The merge goes on, also after a restart or a failover. `holdfast task cancel` stops it, and this command resumes it.',
    )
    .examples('holdfast snapshot remove db before-upgrade')
    .action(async (vm, wanted, { wait, yes, purge }) => {
      const snapshot = wanted ?? (await onlyOf(session, vm, 'remove'));
      const isAsked = !yes && isInteractive(session.io);
      const agreed = isAsked ? await confirmRemoval(session, vm, snapshot, purge) : {};
      const begun = await session.call('DELETE /v1/vms/:vm/snapshots/:snapshot', {
        vm,
        snapshot,
        query: { purge, ...agreed },
      });
      if (wait || begun.error !== null) await resultOf(session, begun);
      session.print({ vm, snapshot, task: begun.id }, () =>
        wait
          ? `Removed snapshot ${snapshot} of VM ${vm}.\n`
          : `Removing snapshot ${snapshot} of VM ${vm}. To follow it: \`holdfast task wait ${begun.id}\`.\n`,
      );
    });
}

/** Asks nothing if there is no such snapshot, or the command only resumes its removal. */
async function confirmRemoval(
  session: Session,
  vm: string,
  name: string,
  purge = false,
): Promise<Agreed> {
  const all = await session.call('GET /v1/vms/:vm/snapshots', { vm });
  const found = all.find((one) => one.name === name && one.state !== 'removing');
  if (found === undefined) return {};
  const items = purge ? ', and purge what the recycle bin keeps on top of it' : '';
  const text = `Remove snapshot ${name} of VM ${vm}, from ${timeText(found.createdAtMs)}${items}`;
  return confirmDiscard(session, vm, { change: 'remove-snapshot', of: name, purge }, () =>
    confirmLoss(session.io, 'snapshot remove', text),
  );
}

async function newestOf(session: Session, vm: string): Promise<string> {
  const newest = (await session.call('GET /v1/vms/:vm/snapshots', { vm })).findLast(
    ({ state }) => state === 'ready',
  );
  if (newest === undefined) throw noSnapshots(vm);
  return newest.name;
}

async function onlyOf(session: Session, vm: string, verb: 'set' | 'remove'): Promise<string> {
  const all = await session.call('GET /v1/vms/:vm/snapshots', { vm });
  // A removal that is stopped counts, because the user may mean to resume it.
  const staying = all.filter(({ state, stopped }) => state !== 'removing' || stopped !== undefined);
  const [first, ...others] = (staying.length > 0 ? staying : all).map(({ name }) => name);
  if (first === undefined) throw noSnapshots(vm);
  if (others.length === 0) return first;
  const message = `VM ${vm} has several snapshots: ${[first, ...others].join(', ')}`;
  const hint = `Name one: \`holdfast snapshot ${verb} ${vm} ${first}${verb === 'set' ? ' --expires TIME' : ''}\`.`;
  throw new ApiError({ code: 'bad-request', message, todo: hint });
}

function noSnapshots(vm: string): ApiError {
  return new ApiError({ code: 'unknown-object', message: `VM ${vm} has no snapshots`, todo: '' });
}
