// The definition of a restored VM: that of the backup, without what this cluster cannot offer.

import type { BackupDetail } from '../../../../model/backup/backup.ts';
import { assertWhole, lackNotes } from '../../../../model/backup/losses.ts';
import { cpuChoiceOf } from '../../../../model/cpu/cpu.ts';
import { backingOf, namedStorageOf } from '../../../../model/storage/backing.ts';
import { unmetText } from '../../../../model/vm/capabilities.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import type { RestoreRequestBody } from '../../../../schema/backup/backups.ts';
import type { RequestCheck } from '../../../../schema/vm/vm-request-check.ts';
import { deviceNotes } from '../../../cluster/pools/supply.ts';
import type { HostContext } from '../../../context/host.ts';
import { planCopy, type VmCopy } from '../../../vms/definition/copy.ts';
import { keeps, type Origin } from '../../../vms/definition/origins.ts';
import type { CopyOptions } from '../../../vms/definition/part.ts';
import { withoutGroups } from '../../../vms/definition/parts/rules.ts';

const maxNoteLength = 200;

export function planRestore(
  context: HostContext,
  { backup, definition }: BackupDetail,
  wanted: RestoreRequestBody & Pick<CopyOptions, 'testNetwork'>,
  check: RequestCheck,
  origin: Origin = wanted.identity === 'new' ? 'renewedRestore' : 'restore',
): VmCopy {
  if (!wanted.salvage) assertWhole(`Backup ${backup.id}`, backup.lacks);
  const { name = backup.vmName, project, allowDegraded } = wanted;
  const saved = { place: `backup ${backup.id}`, check };
  const source = {
    vm: backup.vm,
    spec: definition as unknown as VmSpec,
    disks: backup.disks,
    saved,
  };
  const copy = planCopy(context, origin, source, { ...wanted, name });
  let { request } = copy;
  const notes = [
    ...lackNotes(backup),
    ...storageNotes(context, source.spec, copy, wanted),
    ...deviceNotes(request, context.settings),
    ...copy.notes,
  ];
  const { cpuModel } = request;
  const hosts = context.ha.hosts().filter(({ offer }) => offer);
  const unmet = cpuModel && unmetText(cpuChoiceOf({ ...request, cpuModel }), hosts);
  if (unmet) notes.push(`It cannot run on every host: ${unmet}`);
  if (project && project !== request.project && keeps(origin, 'project')) {
    const { after, ...rest } = withoutGroups(request, notes);
    if (after !== undefined) notes.push('It starts after no other VM, because its project differs');
    request = { ...rest, project };
  }
  return { ...copy, request: { ...request, ...(allowDegraded && { allowDegraded }) }, notes };
}

/** Names the disks that leave the place where they were, without the user's wish. */
function storageNotes(
  { runner }: HostContext,
  { disks }: VmSpec,
  { layout }: VmCopy,
  { storage, policy }: RestoreRequestBody,
): string[] {
  return disks
    .filter(({ name }) => layout.disks.includes(name))
    .flatMap((disk) => {
      const { external } = backingOf(disk);
      if (external)
        return `Its ${disk.name} is an ordinary disk, and not the ${external.noun} ${external.name}`;
      const former = namedStorageOf(disk);
      if (
        former === undefined ||
        (storage ?? policy) !== undefined ||
        !runner.cephPools.isUndefined(former)
      )
        return [];
      return `Its ${disk.name} is in the default storage, because there is no ${former}`;
    })
    .map((note) => note.slice(0, maxNoteLength));
}
