// `disk move`: passes the request to the host that runs the VM, where it becomes a task.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Task } from '../../model/operations/task.ts';
import { roundSize } from '../../model/quantities.ts';
import { destinationText, type MoveDestination } from '../../model/storage/disk-move.ts';
import { builtInStorage } from '../../model/storage/storage.ts';
import { formatOf, isPlainPath } from '../../model/vm/path-disk.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Runner } from '../../runner/api.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';
import type { DiskMoveRequest, Manager, Policies } from '../api.ts';
import type { ManagerMessages } from '../messages.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { refused } from '../vm/refused.ts';
import type { VmViews } from '../vm/views.ts';
import { createSharedPathCheck } from './shared-path.ts';

export function createDiskMoving(options: {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly runner: Pick<Runner, 'diskMoves' | 'providers'>;
  /** The members that are no witnesses. */
  readonly vmHosts: () => readonly HostId[];
  readonly views: VmViews;
  readonly tasks: Tasks;
  readonly policies: Policies;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
}): Manager['moveDisk'] {
  const { storage, runner, views, tasks, policies, upgrade, timings } = options;
  const peer = typedPeer<ManagerMessages>(options.peer);
  const assertShared = createSharedPathCheck(options.peer, runner.providers.paths, options.vmHosts);

  peer.on('manager.moveDisk', (_from, { vm, knowledge, disk, to, user }, _payload, reply) => {
    const begin = async (): Promise<Task> => {
      storage.importEntries(knowledge);
      const { name } = views.find(vm);
      const move = runner.diskMoves.prepare(vm, disk, to, assertShared);
      const title = `Move ${name}/${disk} to ${destinationText(to)}`;
      const spec = { kind: 'disk.move', title, vm: { vm, name }, user, cancel: move.cancel };
      const { id } = tasks.start({ ...spec, cancelRole: 'operator' }, async (task) => {
        task.progress('Creating the target');
        await move.run(({ copiedBytes, totalBytes, isReady }) => {
          const text = isReady ? 'Switching over' : `${roundSize(copiedBytes)} copied`;
          task.progress(text, (100 * copiedBytes) / totalBytes);
        });
        return { disk, to: destinationText(to) };
      });
      return tasks.get(id);
    };
    begin().then((task) => reply.ok(task), failing(reply));
  });

  async function destinationOf({ to, policy }: DiskMoveRequest): Promise<MoveDestination> {
    if (to === builtInStorage) return { policy: await policies.resolve('policy', policy) };
    if (policy !== undefined) throw refused('policy', `only ${builtInStorage} has policies`);
    if (!to.includes('/')) return { storage: to };
    if (!isPlainPath(to)) throw refused('to', 'a path must be absolute, without . or ..');
    if (formatOf(to) !== 'raw') throw refused('to', 'the new file is a raw image, not qcow2');
    return { path: to };
  }

  return async (nameOrId, disk, request, user) => {
    upgrade.require(2, 'Moving a disk');
    const to = await destinationOf(request);
    const view = views.find(nameOrId);
    const at = views.running(view);
    if (at === null) {
      const text = `VM ${view.name} is not running, and a disk moves only while its VM runs`;
      const todo = `Start it: \`holdfast vm start ${view.name}\`.`;
      throw new HoldfastError('not-running', text, { todo });
    }
    const order = { vm: view.vm, knowledge: storage.exportEntries(view.vm), disk, to, user };
    return peer.ask(at.host, 'manager.moveDisk', order, timings.changeTimeoutMs);
  };
}
