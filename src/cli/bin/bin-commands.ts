// `holdfast bin ...`: the recycle bin.

import { Command } from '@commander-js/extra-typings';
import { roundSize } from '../../model/quantities.ts';
import { itemText, restoredText, settingText } from '../../model/storage/bin-text.ts';
import { binLimits } from '../../model/storage/recycle-bin.ts';
import { sameIdsNote } from '../../model/text/disk-copy-text.ts';
import { type BinItem, type BinRestored, type BinSetting } from '../../schema/vm/recycle-bin.ts';
import { addCopy } from '../disk/disk-copy.ts';
import { sizeCell } from '../shell/cells.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf, textLines } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';
import { tellUndo } from '../shell/undo.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { pendingText } from '../tables/pending.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

export function binCommands(session: Session): Command {
  const bin = new Command('bin')
    .description('Restore or purge removed VMs, and removed or replaced disks')
    .examples('holdfast bin list', 'holdfast bin restore web');
  bin
    .command('list')
    .description('List the items of the recycle bin, the oldest first')
    .addOption(watchOption())
    .examples('holdfast bin list')
    .action(({ watch }) => showReply(session, { watch, text: itemTable }, 'GET /v1/recycle-bin'));
  bin
    .command('restore')
    .description('Bring a removed VM or disk back, or undo a restore or a revert')
    .argument('<item>', 'name or id of the item')
    .option('--name <name>', 'give a VM another name')
    .option('--to <vm>', 'add a copy of its disk to this VM, and keep the item')
    .conflicts('name')
    .option('--disk <disk>', 'with --to: which disk, if the item has several')
    .note(
      'A VM comes back powered off. To undo a restore or a revert, the VM must be off; its present disks then go to the recycle bin.',
    )
    .examples(
      'holdfast bin restore web',
      'holdfast bin restore web --name web-old',
      'holdfast bin restore web/disk1',
      'holdfast bin restore web --to rescue --disk disk1',
    )
    .action(async (item, { name, to, disk }) => {
      if (to !== undefined) return copyDisk(session, item, to, disk);
      if (disk !== undefined) throw new UsageError('--disk needs --to.');
      const body = name === undefined ? {} : { name };
      const restoring = session.call('POST /v1/recycle-bin/:item/restore', { item, body });
      const restored = await session.during(`restoring ${item}`, restoring);
      session.print(restored, restoredLines);
      tellUndo(session, restored);
    });
  bin
    .command('purge')
    .description('Delete an item of the recycle bin for good')
    .argument('<item>', 'name or id of the item')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note(
      "If Ceph has `rbd_move_to_trash_on_remove`, its images stay in RBD's trash until `rbd trash purge`.",
    )
    .examples('holdfast bin purge web')
    .action(async (item, { yes }) => {
      const { id, kind, name, sizeBytes } = await session.call('GET /v1/recycle-bin/:item', {
        item,
      });
      const question = `Purge ${itemText({ kind, name })} (${roundSize(sizeBytes)}) from the recycle bin`;
      if (!yes) await confirmLoss(session.io, 'bin purge', question);
      const purging = session.call('DELETE /v1/recycle-bin/:item', { item: id });
      await session.during(`purging ${name}`, purging);
      session.print({ purged: id }, () => `Purged ${itemText({ kind, name })}.\n`);
    });
  bin
    .command('keep')
    .description('Show or set how long the recycle bin keeps its items')
    .argument(
      '[time]',
      'such as 30d or 12h; 0 turns the bin off',
      durationUpTo(binLimits.maxKeepMs),
    )
    .note('Items that are in the bin keep their time.')
    .examples('holdfast bin keep', 'holdfast bin keep 30d', 'holdfast bin keep 0')
    .action(async (keepMs) => {
      if (keepMs === undefined)
        return session.print(await session.call('GET /v1/cluster/recycle-bin'), settingLine);
      const change = await session.call('PUT /v1/cluster/recycle-bin', { body: { keepMs } });
      session.print(change, () => settingLine(change) + pendingText(session.io, change));
    });
  return bin;
}

async function copyDisk(session: Session, item: string, vm: string, wanted?: string) {
  const { id, name, disks } = await session.call('GET /v1/recycle-bin/:item', { item });
  const disk = wanted ?? (disks.length === 1 ? disks[0] : undefined);
  if (disk === undefined)
    throw new UsageError(
      `Choose a disk of ${name} with --disk. It has ${disks.join(', ') || 'none'}.`,
    );
  const added = await addCopy(session, vm, undefined, { binItem: id, disk });
  session.print({ vm, ...added }, () => `Added ${added.disk} to VM ${vm}, as a copy.\n`);
  session.tell(`note: ${sameIdsNote}`);
}

function restoredLines(restored: BinRestored): string {
  const first = `${restoredText(restored)}.${restored.kind === 'disk' ? '' : ' It is off.'}`;
  return textLines([first, ...restored.notes.map((note) => `${note}.`)]);
}

const settingLine = (setting: BinSetting): string => `${settingText(setting)}.\n`;

function itemTable(io: Io, items: readonly BinItem[]): string {
  if (items.length === 0) return 'The recycle bin is empty.\n';
  const hasProjects = items.some(({ project }) => project !== null);
  return tableOf(io, items, (item) => ({
    NAME: item.name,
    KIND: item.kind,
    ...(hasProjects && { PROJECT: item.project ?? '-' }),
    SIZE: sizeCell(item.sizeBytes),
    REMOVED: timeText(item.removedAt),
    BY: item.removedBy ?? '-',
    EXPIRES: timeText(item.expiresAt),
    STATE: item.state,
    ID: item.id,
  }));
}
