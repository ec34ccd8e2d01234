// `vm suspend`, and what `vm start` and `vm stop` do with a suspended VM. A suspend is a task of the host that runs the VM.

import { HoldfastError, isError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import { resumeOrDiscard, savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import type { Runner } from '../../../runner/api.ts';
import { blockedCards } from '../../network/cards/changes.ts';
import type { TaskDefinition } from '../../services/dispatch/definition.ts';
import { addressValuesOf } from '../../services/identity/addresses.ts';
import { identityOf, identityText, type Owners } from '../../services/identity/identity.ts';
import { type VmInfo, warned } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';

function suspendTask(
  runner: Pick<Runner, 'suspensions'>,
): TaskDefinition<object, { power: 'off'; host: null }> {
  return {
    kind: 'vm.suspend',
    addsObjectsTo: ({ vm }) => vm,
    message: 'manager.suspend',
    whileOff: 'here',
    describe: ({ name }) => ({ title: `Suspend VM ${name}`, bytesVerb: 'saved' }),
    check({ name, spec }, _order, isRunning) {
      if (isRunning) return;
      const state = savedMemoryOf(spec) === null ? 'not running' : 'already suspended';
      throw new HoldfastError('not-running', `VM ${name} is ${state}`);
    },
    admit: ({ vm }) => runner.suspensions.check(vm),
    async work({ vm }, _order, task) {
      task.progress('Saving its memory');
      await runner.suspensions.suspend(vm, task.control);
      return { power: 'off', host: null };
    },
  };
}

export function createSuspension(context: ManagerContext) {
  const { dispatcher, storage, runner, views, power } = context;
  const { owners } = context.identities;
  const suspend = dispatcher.define(suspendTask(runner));
  const isSuspended = (nameOrId: string) => savedMemoryOf(views.find(nameOrId).spec) !== null;

  return {
    suspend: (nameOrId: string, user: string | null) => suspend.request(nameOrId, user, () => ({})),

    /** Resolves when the guest's process runs. `on`: the host to start it on. */
    async start(
      nameOrId: string,
      how: { on?: HostId; onlyIfSuspended?: boolean; force?: boolean },
    ): Promise<VmInfo> {
      if (how.onlyIfSuspended) {
        await storage.caughtUp();
        const view = views.find(nameOrId);
        if (!isSuspended(view.vm) && views.running(view) === null) {
          const hint = advise`Start it: ${action('POST /v1/vms/:vm/start', { vm: view.name })}.`;
          throw new HoldfastError('conflict', `VM ${view.name} is not suspended`, { hint });
        }
      }
      const started = await power.start(nameOrId, how.on, how.force);
      await owners.refresh();
      // Only a VM with a network card can disturb its twin.
      const info = started.spec.nics ? withDuplicate(started, owners.besides(started.id)) : started;
      return blockedCards(context, info.id).reduce((all, text) => warned(all, text, []), info);
    },

    /** Kills the guest after a grace period, or at once with `force`, which also discards saved memory. */
    async stop(nameOrId: string, { force }: { force: boolean }): Promise<VmInfo> {
      const { vm, name } = views.find(nameOrId);
      const stopped = await power.stop(vm, force).catch((error: unknown) => {
        if (!isError(error, 'not-running') || !isSuspended(vm)) throw error;
        if (force) return null;
        const hint = resumeOrDiscard({ name });
        throw new HoldfastError('not-running', `VM ${name} is suspended`, { hint });
      });
      if (stopped !== null && !(force && stopped.suspended)) return stopped;
      await runner.suspensions.discard(vm);
      return views.again(vm);
    },
  };
}

/** Warns the user who starts the VM, unless its identity is its own. */
function withDuplicate(info: VmInfo, owners: Owners): VmInfo {
  const values = [...identityOf(info.spec, info.id), ...addressValuesOf(info.spec)];
  const value = values.find((one) => owners.get(one)) ?? '';
  const owner = owners.get(value);
  if (owner === undefined) return info;
  return warned(
    info,
    `VM ${info.name} shares the ${identityText(value)} with ${owner.text}`,
    owner.subjects,
  );
}
