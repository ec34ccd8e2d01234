// `disk resize`: a task on the host that runs the VM, or on this one if the VM is off.

import { HoldfastError } from '../../model/errors.ts';
import type { Timings } from '../../model/limits.ts';
import type { Task } from '../../model/operations/task.ts';
import type { SizeChange } from '../../model/storage/disk-resize.ts';
import { isObjectDisk } from '../../model/vm/vm.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Runner } from '../../runner/api.ts';
import type { StorageCatalog, VmView } from '../../storage/api/storage.ts';
import type { Manager } from '../api.ts';
import type { ManagerMessages } from '../messages.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { assertAccessible, type InUseChecks } from '../vm/in-use.ts';
import type { VmViews } from '../vm/views.ts';

export function createDiskResizing(options: {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly runner: Pick<Runner, 'diskResizes'>;
  readonly views: VmViews;
  readonly inUse: InUseChecks;
  readonly tasks: Tasks;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
}): Manager['resizeDisk'] {
  const { storage, runner, views, inUse, tasks, upgrade, timings } = options;
  const peer = typedPeer<ManagerMessages>(options.peer);

  function begin({ vm, name }: VmView, disk: string, change: SizeChange, user: string | null) {
    const spec = { kind: 'disk.resize', title: `Resize ${name}/${disk}`, vm: { vm, name }, user };
    const { id } = tasks.start(spec, (task) => {
      task.progress('Growing the disk');
      return runner.diskResizes.resize(vm, disk, change);
    });
    return tasks.get(id);
  }

  peer.on('manager.resizeDisk', (_from, { vm, knowledge, disk, change, user }, _payload, reply) => {
    const work = async (): Promise<Task> => {
      storage.importEntries(knowledge);
      return begin(views.find(vm), disk, change, user);
    };
    work().then((task) => reply.ok(task), failing(reply));
  });

  return async (nameOrId, disk, change, user) => {
    upgrade.require(2, 'Resizing a disk');
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    const view = views.find(nameOrId);
    assertResizable(view, disk);
    const at = views.running(view);
    if (at !== null) {
      const order = { vm: view.vm, knowledge: storage.exportEntries(view.vm), disk, change, user };
      return peer.ask(at.host, 'manager.resizeDisk', order, timings.changeTimeoutMs);
    }
    await inUse.assertNotExported(view);
    inUse.assertNotProtected(view);
    assertAccessible(view);
    return begin(view, disk, change, user);
  };
}

function assertResizable({ name, spec }: VmView, wanted: string): void {
  const disk = spec.disks.find((one) => one.name === wanted);
  if (disk === undefined) {
    const names = spec.disks.map((one) => one.name).join(', ');
    const text = `VM ${name} has no disk "${wanted}"; it has ${names}`;
    throw new HoldfastError('unknown-object', text, { todo: '' });
  }
  // CD-ROMs and whatever else the firmware keeps in the store have the size of their content.
  if (isObjectDisk(disk) && disk.media !== undefined) {
    const text = `Cannot resize ${name}/${wanted}: it is not a hard disk`;
    throw new HoldfastError('bad-request', text, { todo: '' });
  }
}
