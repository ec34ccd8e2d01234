// `holdfast backup live`: the live restores that are under way.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from '@commander-js/extra-typings';
import { ApiError } from '../../../api/client/client.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { roundSize } from '../../../model/quantities.ts';
import {
  acceptLossText,
  cancelLossText,
  cancelledText,
  mayBeLost,
  restoredPercent,
} from '../../../model/text/live-restore-text.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { wholeNumber } from '../../shell/arguments.ts';
import { percentCell, sizeCell } from '../../shell/cells.ts';
import { assertConfirmed, isInteractive } from '../../shell/confirm.ts';
import type { Session } from '../../shell/session.ts';
import { vmCommand } from '../../shell/subjects.ts';
import { columns } from '../../shell/tables.ts';
import { inline } from '../../shell/terminal.ts';
import { liveRestoreText } from '../../tables/vm-backups.ts';
import { progressLine } from '../../tasks/wait-for-task.ts';

const pollMs = 500;

export function addLiveCommands(backup: Command, session: Session): void {
  const group = backup
    .command('live')
    .description('Follow or end the restores that `backup restore --live` has begun')
    .examples('holdfast backup live list');
  group
    .command('list')
    .description('List the live restores, with their progress')
    .examples('holdfast backup live list')
    .action(() => list(session));
  vmCommand(group, 'wait', 'vm')
    .description('Wait until the live restore of a VM has ended')
    .examples('holdfast backup live wait db')
    .action(async (vm) => {
      const { id, name, liveRestore } = await session.call('GET /v1/vms/:vm', { vm });
      if (liveRestore) printRestored(session, await untilRestored(session, id));
      else session.print({ id, name }, () => `No live restore of VM ${name} is under way.\n`);
    });
  vmCommand(group, 'cancel', 'vm')
    .description(
      'Give up a live restore with all that its guest has written: remove the VM, or give it its former disks back',
    )
    .option(
      '--discard-writes',
      'accept that loss (default: ask at a terminal, and otherwise refuse)',
    )
    .examples('holdfast backup live cancel db')
    .action(async (vm, options) => {
      const { id, name, liveRestore } = await session.call('GET /v1/vms/:vm', { vm });
      const loss =
        liveRestore && !liveRestore.isCopied ? cancelLossText(name, liveRestore) : undefined;
      const discardWrites = options.discardWrites ?? (await accepts(session, loss));
      await session.call('POST /v1/vms/:vm/live-restore/cancel', {
        vm: id,
        body: { discardWrites },
      });
      session.print({ id, name }, () => `${cancelledText(name, liveRestore)}.\n`);
    });
  vmCommand(group, 'accept', 'vm')
    .description(
      'End a damaged or stalled live restore, with zeros in the place of what is missing',
    )
    .option(
      '--lost-bytes <bytes>',
      'the most that may be lost (default: ask at a terminal, and otherwise refuse)',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
    .examples('holdfast backup live accept db')
    .action(async (vm, options) => {
      const { id, name, liveRestore: restore } = await session.call('GET /v1/vms/:vm', { vm });
      const loss = restore && mayBeLost(restore) ? acceptLossText(name, restore) : undefined;
      const lostBytes =
        options.lostBytes ?? ((await accepts(session, loss)) ? restore?.missingBytes : 0);
      await session.call('POST /v1/vms/:vm/live-restore/accept', { vm: id, body: { lostBytes } });
      printRestored(session, await untilRestored(session, id));
    });
}

/** False if there is nobody to ask. The host then refuses, and says what would be lost. */
async function accepts({ io }: Session, loss: string | undefined): Promise<boolean> {
  if (loss === undefined || !isInteractive(io)) return false;
  await assertConfirmed(io, `${inline(loss)}. Go ahead?`, 'The loss', 'The restore goes on.');
  return true;
}

async function list(session: Session): Promise<void> {
  const vms = await (await session.client()).vms();
  const restores = vms.flatMap(({ id, name, host, liveRestore }) =>
    liveRestore ? { vm: id, name, host, ...liveRestore } : [],
  );
  const rows = restores.map((it) => [
    ...[it.name, it.host ?? '-', it.backup, it.state],
    ...[percentCell(restoredPercent(it)), sizeCell(it.missingBytes)],
  ]);
  const remarks = restores.flatMap(({ name, problem, damage }) =>
    [problem, damage].flatMap((text) => (text === null ? [] : `${inline(`${name}: ${text}`)}.\n`)),
  );
  const header = ['VM', 'HOST', 'BACKUP', 'STATE', 'RESTORED', 'MISSING'];
  session.print(restores, () =>
    rows.length === 0
      ? 'No live restore is under way.\n'
      : columns(session.io, header, rows) + remarks.join(''),
  );
}

function printRestored(session: Session, { id, name }: VmReply): void {
  session.print({ id, name }, () => `The live restore of VM ${name} has ended.\n`);
}

/** `vm` is an id. Shows the progress. Rejects when only damage is left, unless a user has accepted that. */
export async function untilRestored(session: Session, vm: string): Promise<VmReply> {
  using line = progressLine(session);
  for (let filled: string | undefined; ; await sleep(pollMs)) {
    const found = await session.call('GET /v1/vms/:vm', { vm }).catch((cause: unknown) => {
      if (!(cause instanceof ApiError) || cause.code !== 'unknown-vm') throw cause;
      const text = 'The restore was cancelled, or its VM was removed';
      throw new HoldfastError('unknown-vm', text, { hint: '', cause });
    });
    const { name, spec, objects, liveRestore: restore } = found;
    const stores = [
      ...objects.map((one) => ({ name: one.name, id: one.object })),
      ...spec.disks.flatMap((one) => ('image' in one ? { name: one.name, id: one.image } : [])),
    ];
    if (restore === undefined) {
      // The end of a restore leaves the VM the objects and images that were filled.
      if (filled === undefined || stores.some(({ id }) => id === filled)) return found;
      const text = `The restore was cancelled, and VM ${name} has its former disks`;
      throw new HoldfastError('stopped', text, { hint: '' });
    }
    const { disks = {}, acceptedBytes: accepted = 0 } = spec.snapshots?.[0]?.restore ?? {};
    if (restore.keepsFormerDisks) filled = stores.find((one) => one.name in disks)?.id;
    if (restore.state === 'damaged' && accepted < restore.missingBytes) {
      const text = `VM ${name} is restored except for ${roundSize(restore.missingBytes)}, for which it gets I/O errors. The backup is damaged in ${restore.damage}`;
      const back = restore.keepsFormerDisks
        ? ` Or go back to its former disks: \`holdfast backup live cancel ${name}\`.`
        : '';
      const hint = advise`Put an intact copy of that file into the repository, and the restore ends within a minute. Or take zeros instead: ${action('POST /v1/vms/:vm/live-restore/accept', { vm: name })}.${back}`;
      throw new HoldfastError('backup-damaged', text, { hint });
    }
    line.show(`Restore VM ${name} ... ${liveRestoreText(restore)}`);
  }
}
