// `vm suspend`, and what `vm start` and `vm stop` do with a suspended VM. A suspend is a task of the host that runs the VM.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { Timings } from '../../model/limits.ts';
import type { Task } from '../../model/operations/task.ts';
import { checkpointOf, resumeOrDiscard } from '../../model/snapshots/checkpoint.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { type Message, typedPeer } from '../../peer/typed-peer.ts';
import type { Runner } from '../../runner/api.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';
import type { Manager } from '../api.ts';
import type { VmAction } from '../messages.ts';
import type { Upgrade } from '../settings/upgrade.ts';
import type { Tasks } from '../tasks/tasks.ts';
import type { VmPower } from '../vm/power/power.ts';
import type { VmViews } from '../vm/views.ts';

interface SuspendMessages {
  /** Begins to suspend a VM that runs on the receiver. From feature level 2. */
  'manager.suspend': Message<VmAction & { readonly user: string | null }, Task>;
}

export function createSuspension(options: {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly runner: Pick<Runner, 'suspensions'>;
  readonly views: VmViews;
  readonly power: VmPower;
  readonly tasks: Tasks;
  readonly upgrade: Pick<Upgrade, 'require'>;
  readonly timings: Timings;
}): Pick<Manager, 'suspendVm' | 'startVm' | 'stopVm'> {
  const { storage, runner, views, power, tasks, upgrade, timings } = options;
  const peer = typedPeer<SuspendMessages>(options.peer);
  const isSuspended = (nameOrId: string) => checkpointOf(views.find(nameOrId).spec) !== null;

  peer.on('manager.suspend', (_from, { vm, knowledge, user }, _payload, reply) => {
    const begin = async (): Promise<Task> => {
      storage.importEntries(knowledge);
      const { name } = views.find(vm);
      const { run, cancel } = runner.suspensions.begin(vm);
      const spec = { kind: 'vm.suspend', title: `Suspend VM ${name}`, vm: { vm, name }, user };
      const { id } = tasks.start({ ...spec, cancel, cancelRole: 'operator' }, async (task) => {
        task.progress('Saving its memory');
        await run((done, total) => task.progress('Saving its memory', (100 * done) / total));
        return { power: 'off', host: null };
      });
      return tasks.get(id);
    };
    begin().then((task) => reply.ok(task), failing(reply));
  });

  return {
    async suspendVm(nameOrId, user) {
      upgrade.require(2, 'Suspending a VM');
      const view = views.find(nameOrId);
      const at = views.running(view);
      if (at === null) {
        const state = isSuspended(view.vm) ? 'already suspended' : 'not running';
        throw new HoldfastError('not-running', `VM ${view.name} is ${state}`, { todo: '' });
      }
      const order = { vm: view.vm, knowledge: storage.exportEntries(view.vm), user };
      return peer.ask(at.host, 'manager.suspend', order, timings.changeTimeoutMs);
    },

    async startVm(nameOrId, { on, onlyIfSuspended = false }) {
      if (onlyIfSuspended) {
        await storage.caughtUp();
        const view = views.find(nameOrId);
        if (!isSuspended(view.vm) && views.running(view) === null) {
          const todo = `Start it: \`holdfast vm start ${view.name}\`.`;
          throw new HoldfastError('conflict', `VM ${view.name} is not suspended`, { todo });
        }
      }
      return power.start(nameOrId, on);
    },

    async stopVm(nameOrId, { force }) {
      const { vm, name } = views.find(nameOrId);
      const stopped = await power.stop(vm, force).catch((error: unknown) => {
        if (!isError(error, 'not-running') || !isSuspended(vm)) throw error;
        if (force) return null;
        const todo = resumeOrDiscard({ name });
        throw new HoldfastError('not-running', `VM ${name} is suspended`, { todo });
      });
      if (stopped !== null && !(force && stopped.suspended)) return stopped;
      await runner.suspensions.discard(vm);
      return views.again(vm);
    },
  };
}
