// Only the host of a guest can read or write its disks, and a VM is busy with one operation at a time. So a disk whose VM
// runs on another host, or is the target itself, is first copied into a temporary VM, which any host can then read.

import { reworded } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { diskBytesFor, limits } from '../../../../model/limits.ts';
import { builtInStorage } from '../../../../model/storage/storage.ts';
import { type DiskSpec, isObjectDisk, isRbdDisk } from '../../../../model/vm/vm.ts';
import type { ServedDisk } from '../../../../ports/guests.ts';
import type { DiskRequest } from '../../../requests.ts';
import type { TemporaryMark } from '../../../services/records/temporary.ts';
import type { TaskControl } from '../../../services/tasks/registry.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { createCopy, type VmCopy } from '../../../vms/definition/copy.ts';
import { markedTemporary } from '../../../vms/temporary/temporary-vms.ts';
import { findVmSource, type VmSource, withCapturedDisk } from './vm-source.ts';

const stagedDisk = 'disk0';

interface Order {
  readonly source: VmSource;
  readonly place: Pick<DiskRequest, 'storage' | 'policy'>;
  readonly owner: TemporaryMark;
}

/** Copies the source to where `disk` will be. Call it in `TemporaryVms.during`, which removes the result. */
export type Stage = (source: VmSource, disk: DiskSpec, task: TaskControl) => Promise<VmSource>;

export function defineStaging(context: ManagerContext): Stage {
  const { dispatcher, tasks, self } = context;
  const staging = dispatcher.define<Order, { vm: VmId }>({
    kind: 'vm.clone',
    message: 'manager.stageDisk',
    whileOff: 'lockHolder',
    endsWithDaemon: true,
    describe: (_view, { source }) => ({ title: `Copy ${source.text} into a temporary VM` }),
    check: (view, { source }) => void findVmSource(view, source.disk, source.snapshot),
    work: (_view, order, task) =>
      withCapturedDisk(context, order.source, task, async (content) => ({
        vm: await createCopy(context, holderOf(order, content.sizeBytes), task.control, (work) =>
          content.copyTo(work.disks[0] as ServedDisk, work.done),
        ),
      })),
  });
  return async (source, disk, task) => {
    const order = { source, place: placeOf(disk), owner: { host: self, task: task.id } };
    const begun = await staging.request(source.vm, null, () => order);
    // If the other host misses this, the temporary VM is removed when it is complete.
    task.control.onCancel(() => void tasks.cancel(begun.id).catch(() => undefined));
    const result = await tasks
      .resultOf(begun, ({ progress }) => {
        task.control.assertWanted();
        task.progress(
          `Making a temporary copy${progress.text ? `: ${progress.text}` : ''}`,
          progress.percent,
        );
      })
      .catch((error: unknown) => {
        throw reworded(error, (why) => `Cannot make a temporary copy of ${source.text}: ${why}`);
      })
      .finally(() => task.control.assertWanted());
    const { vm } = result as { vm: VmId };
    await context.storage.caughtUp();
    return { vm, disk: stagedDisk, text: source.text, sizeBytes: source.sizeBytes };
  };
}

function placeOf(disk: DiskSpec): Order['place'] {
  if (isRbdDisk(disk)) return { storage: disk.storage };
  return { storage: builtInStorage, ...(isObjectDisk(disk) && { policy: disk.policy }) };
}

/** A VM that only holds the disk. It is in no project, and is never started. */
function holderOf({ place, owner }: Order, sizeBytes: number): VmCopy {
  const request = {
    name: `disk-copy-${owner.task.split('.').at(-1)}`,
    memoryBytes: limits.minMemoryBytes,
    boot: 'disk',
    protected: false,
    ...(place.policy !== undefined && { policy: place.policy }),
    disks: [{ ...place, sizeBytes: diskBytesFor(sizeBytes) }],
  };
  return {
    ...markedTemporary({ origin: 'request', request }, owner),
    layout: { disks: [stagedDisk], nics: [], ejected: [], hasLegacyDisks: false },
    notes: [],
  };
}
