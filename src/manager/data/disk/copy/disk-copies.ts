// The tasks of `disk add` with `copyOf`: the new disk is a copy of a backup's disk, of a VM's, or of one in the recycle bin.
// See docs/internals/protocols/disk-changes.md.

import type { VmId } from '../../../../model/ids.ts';
import type { DiskCopySource } from '../../../../schema/backup/disk-copy.ts';
import type { AddedDisk } from '../../../../schema/storage/disk.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { refused } from '../../../refused.ts';
import type { DiskRequest } from '../../../requests.ts';
import { hostFor, isInTransit } from '../../../services/dispatch/placement.ts';
import { addressOf } from '../../../services/repositories/requests.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import { findBinned } from '../../../services/vm/bin-items.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { TemporaryVms } from '../../../vms/temporary/temporary-vms.ts';
import { type BackupSource, backupContent, findBackupSource } from './backup-source.ts';
import { type BinSource, binContent, findBinSource } from './bin-source.ts';
import { addCopy, defineCopy, type SourceFacts } from './content.ts';
import { defineStaging } from './staging.ts';
import { findVmSource, type VmSource, withCapturedDisk } from './vm-source.ts';

interface Order<Source extends SourceFacts> {
  readonly request: DiskRequest;
  readonly source: Source;
}

const common = {
  kind: 'disk.add',
  endsWithDaemon: true,
  addsObjectsTo: ({ vm }: VmView) => vm,
  describe: ({ name }: VmView, { source }: Order<SourceFacts>) => ({
    title: `Add a copy of ${source.text} to VM ${name}`,
  }),
} as const;

export function createDiskCopies(context: ManagerContext, temporaryVms: TemporaryVms) {
  const { dispatcher, views } = context;
  const copies = createVmDiskCopies(context, temporaryVms);
  const ofVm = dispatcher.define<Order<VmSource>, AddedDisk>({
    ...common,
    message: 'manager.addDiskFromVm',
    whileOff: 'lockHolder',
    reads: ({ source }) => source.vm,
    work: ({ vm }, order, task) => copies.add(vm, order, task),
  });
  const ofBackup = dispatcher.define<Order<BackupSource>, AddedDisk>({
    ...common,
    message: 'manager.addDiskFromBackup',
    whileOff: 'here',
    work: ({ vm }, { request, source }, task) =>
      addCopy(context, vm, request, backupContent(context, source, task), task),
  });
  const ofBin = dispatcher.define<Order<BinSource>, AddedDisk>({
    ...common,
    message: 'manager.addDiskFromBin',
    whileOff: 'lockHolder',
    async work({ vm }, { request, source }, task) {
      const content = binContent(context, vm, source, task);
      const release = await context.storage.bin.hold(source.vm);
      return addCopy(context, vm, request, content, task).finally(release);
    },
  });
  return async (vm: string, request: DiskRequest, copyOf: DiskCopySource, user: string | null) => {
    const { disk, snapshot, backup, repository, keyFile, binItem } = copyOf;
    async function order<Source extends SourceFacts>(view: VmView, source: Source) {
      await defineCopy(context, view, request, source);
      return { request, source };
    }
    assertOneSource(copyOf);
    if (binItem !== undefined) {
      return ofBin.request(vm, user, (view) =>
        order(view, findBinSource(context, findBinned(context, binItem), disk)),
      );
    }
    return backup === undefined || repository === undefined
      ? ofVm.request(vm, user, (view) =>
          order(view, findVmSource(views.find(copyOf.vm ?? ''), disk, snapshot)),
        )
      : ofBackup.request(vm, user, async (view) => {
          const at = addressOf({ repository, keyFile });
          const source = await findBackupSource(context, at, backup, disk);
          return order(view, { ...source, salvage: copyOf.salvage === true });
        });
  };
}

function assertOneSource(copyOf: DiskCopySource): void {
  const [kind, other] = (['vm', 'backup', 'binItem'] as const).filter(
    (it) => copyOf[it] !== undefined,
  );
  if (kind === undefined || other !== undefined)
    throw refused('copyOf', 'expected either vm or backup, or binItem');
  if (kind === 'backup' && copyOf.repository === undefined)
    throw refused('copyOf.repository', 'required with backup');
  const owners = {
    repository: 'backup',
    keyFile: 'backup',
    salvage: 'backup',
    snapshot: 'vm',
  } as const;
  for (const key of ['repository', 'keyFile', 'salvage', 'snapshot'] as const) {
    if (copyOf[key] !== undefined && owners[key] !== kind)
      throw refused(`copyOf.${key}`, `not allowed with ${kind}`);
  }
}

function createVmDiskCopies(context: ManagerContext, temporaryVms: TemporaryVms) {
  const { storage, views } = context;
  /** The VMs that are getting a copy on this host, one at a time. */
  const targets = new Set<VmId>();
  const stage = defineStaging(context);

  /** A direct copy holds its source while it waits for its target. If that source were a target too, copies could wait
   * for each other in a circle. */
  function canRead(source: VmId): boolean {
    const view = views.find(source);
    const isHere = hostFor(context, view, 'lockHolder') === context.self;
    return isHere && !isInTransit(context, view) && !targets.has(source);
  }

  /** The temporary VM is in no project, so the target's project reserves its size meanwhile. */
  async function staged(vm: VmId, { request, source }: Order<VmSource>, task: TaskControl) {
    const disk = await defineCopy(context, views.find(vm), request, source);
    const release = await storage.reserve(vm, (spec) => ({
      ...spec,
      disks: [...spec.disks, disk],
    }));
    return stage(source, disk, task).finally(release);
  }

  return {
    async add(
      vm: VmId,
      { request, source }: Order<VmSource>,
      task: TaskControl,
    ): Promise<AddedDisk> {
      const { control } = task;
      while (targets.has(vm)) {
        control.reportWait('another disk is being copied to it');
        await context.tasks.pause();
        control.assertWanted();
      }
      control.reportWait(null);
      const addFrom = (from: VmSource) =>
        withCapturedDisk(context, from, task, (it) => addCopy(context, vm, request, it, task));
      targets.add(vm);
      try {
        if (canRead(source.vm)) return await addFrom(source);
        return await temporaryVms.during(task, async () =>
          addFrom(await staged(vm, { request, source }, task)),
        );
      } finally {
        targets.delete(vm);
      }
    },
  };
}
