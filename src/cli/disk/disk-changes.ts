// `holdfast disk add` and `holdfast disk remove`.

import type { Command } from '@commander-js/extra-typings';
import { limits } from '../../model/limits.ts';
import { roundSize } from '../../model/quantities.ts';
import { stayText } from '../../model/storage/bin-text.ts';
import { sameIdsNote } from '../../model/text/disk-copy-text.ts';
import type { AddedDisk } from '../../schema/storage/disk.ts';
import { addWithImage, planImport } from '../images/import.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { type Agreed, binItemId, confirmDiscard, tellUndo } from '../shell/undo.ts';
import { policyLimitsText } from '../tables/machine.ts';
import { resultOf, resultOrCancel } from '../tasks/wait-for-task.ts';
import { copiedDiskArgument, type DiskSource, diskArguments } from '../values/disk-argument.ts';
import { parseDiskName } from '../values/disk-name.ts';
import { addCopy, copySourceOf, isCopy, withCopyOptions } from './disk-copy.ts';

export function addDiskChanges(disk: Command, session: Session): void {
  const command = disk.command('add');
  withCopyOptions(command)
    .description('Add a disk to a VM, also while it runs')
    .argument('<vm>', 'name or id of the VM')
    .argument(
      '[definition]',
      'SIZE, from=FILE|URL|image:NAME, path=PATH or image=NAME, with the options of `vm create --disk`; a copy needs none',
      (text) =>
        isCopy(command.opts()) ? copiedDiskArgument(text) : (diskArguments(text)[0] as DiskSource),
    )
    .note(
      "A running guest gets a virtio disk at once, and a SCSI disk if it was started with one. Otherwise the VM must be off. With from=FILE and a running VM, run the command on the VM's host.",
    )
    .examples(
      'holdfast disk add db 100GiB,policy=mirror-3',
      'holdfast disk add db from=data.qcow2',
      'holdfast disk add db 8GiB,scratch=yes',
      'holdfast disk add rescue --copy db/disk1',
      'holdfast disk add db policy=mirror-3 --backup 20270131-020000-5f3a9c1e/disk1 --from nas',
    )
    .action(async (vm, source, options) => {
      const copyOf = await copySourceOf(session, options);
      const added = await (copyOf
        ? addCopy(session, vm, source, copyOf)
        : add(session, vm, source));
      const state = added.isAttached ? 'Its guest has the disk.' : await laterText(session, vm);
      const text = `Added ${added.disk} to VM ${vm}. ${state}${await limitsNote(session, vm, added)}`;
      session.print({ vm, ...added }, () => `${text}\n${copyOf ? `${sameIdsNote}\n` : ''}`);
      if (added.warning !== undefined) session.io.err(`warning: ${added.warning}\n`);
    });
  disk
    .command('remove')
    .description('Remove a disk from a VM, also while the VM runs, and keep it in the recycle bin')
    .argument('<disk>', 'VM/DISK, such as web/disk1')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .option('--purge', 'delete its data at once')
    .note(
      'Unmount the disk in the guest first. If the guest does not release it within 30 s, the disk stays. A file or an adopted image is not deleted. Snapshots keep the disk until you remove it again with `--purge`.',
    )
    .examples('holdfast disk remove web/disk1')
    .action(async (name, { yes, purge }) => {
      const place = parseDiskName(name);
      const isAsked = yes !== true && isInteractive(session.io);
      const agreed = isAsked ? await confirmRemoval(session, place, purge) : {};
      const begun = await session.call('DELETE /v1/vms/:vm/disks/:disk', {
        ...place,
        query: { purge, ...agreed },
      });
      const result = await resultOf(session, begun);
      const text = `Removed ${place.disk} from VM ${place.vm}.\n`;
      session.print({ ...place, ...binItemId(result) }, () => text);
      tellUndo(session, result);
    });
}

async function laterText(session: Session, vm: string): Promise<string> {
  // The disk has been added, whatever becomes of this request.
  const found = await session.call('GET /v1/vms/:vm', { vm }).catch(() => null);
  return found?.power === 'off'
    ? 'The VM is off, and has the disk when it starts.'
    : 'Its guest does not have it yet.';
}

/** Names the limits of the new disk's policy, which the user may not have chosen; empty if there are none. */
async function limitsNote(session: Session, vm: string, { disk }: AddedDisk): Promise<string> {
  const found = await session.call('GET /v1/vms/:vm', { vm }).catch(() => null);
  const added = found?.spec.disks.find(({ name }) => name === disk);
  const text = added && policyLimitsText(added);
  return text ? ` Its limits: ${text}.` : '';
}

async function add(session: Session, vm: string, source?: DiskSource): Promise<AddedDisk> {
  if (source === undefined) {
    throw new UsageError('Expected a definition such as 10GiB, or --copy or --backup.');
  }
  const client = await session.client();
  // Only the disk of this plan is used.
  const plan = await planImport(
    { name: vm, memoryBytes: limits.minMemoryBytes, disks: [source] },
    session,
  );
  const [disk = {}] = plan.body.disks;
  const [image] = plan.images.values();
  if (image === undefined) {
    const begun = await client.call('POST /v1/vms/:vm/disks', { vm, body: disk });
    return (disk.from === undefined ? resultOf : resultOrCancel)(session, begun);
  }
  using stop = interruption('The import', 'The disk was not added.');
  const added = await addWithImage(session, client, { vm, disk, image }, stop.signal);
  return { disk: added.disk, isAttached: added.vm.power === 'running' };
}

async function confirmRemoval(
  session: Session,
  place: { readonly vm: string; readonly disk: string },
  purge: boolean | undefined,
): Promise<Agreed> {
  const { name, spec } = await session.call('GET /v1/vms/:vm', { vm: place.vm });
  const disk = spec.disks.find((one) => one.name === place.disk);
  if (disk === undefined || 'path' in disk || 'adopted' in disk) return {};
  const what = `${name}/${disk.name} (${roundSize(disk.sizeBytes)})`;
  const data = spec.snapshots ? 'the data that no snapshot has' : 'all its data';
  const query = { change: 'remove-disk', of: disk.name, purge } as const;
  return confirmDiscard(session, place.vm, query, (forecast) => {
    const stay = stayText(forecast);
    const removal = stay ? `Remove ${what}? It ${stay}.` : `Remove ${what} and destroy ${data}?`;
    const question = 'media' in disk ? `Delete ${what} from all snapshots?` : removal;
    return assertConfirmed(session.io, question, 'The removal', `VM ${name} is unchanged.`);
  });
}
