// The tasks about one VM that stay on the host that was asked. dispatcher.ts has those that run where the VM is.

import { hostSourcesOf } from '../../model/images/image.ts';
import { Control } from '../../model/operations/control.ts';
import { policyText } from '../../model/policy.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { roundSize } from '../../model/quantities.ts';
import type { RecoveryRequestBody } from '../../schema/vm/recover.ts';
import type { Removal } from '../../schema/vm/recycle-bin.ts';
import type { ShareRequest } from '../../schema/vm/shares.ts';
import type { Manager, ObjectInfo, RecoveredVm, VmInfo, VmRequest } from '../api.ts';
import type { StartedTask, TaskControl, TaskVm } from '../services/tasks/registry.ts';
import { importCancelled, type VmImport } from '../services/vm/import.ts';
import type { RemovalRequest } from '../vms/life-cycle/removal.ts';

type User = string | null;

const verbs = {
  start: { title: 'Start', finalStep: 'the guest is being launched' },
  resume: { title: 'Resume', finalStep: 'the guest is being launched' },
  stop: { title: 'Stop', finalStep: 'the guest has been told to shut down' },
  reboot: { title: 'Reboot', finalStep: 'the guest has been told to shut down' },
} as const;

/** This host may not know the VM, and yet forward the request to one that does. */
function named(manager: Manager, nameOrId: string): TaskVm {
  const found = valueOr(() => manager.vm(nameOrId), null);
  return { vm: found?.id ?? null, name: found?.name ?? nameOrId };
}

function created(task: TaskControl, vm: VmInfo): VmInfo {
  task.setVm({ vm: vm.id, name: vm.name });
  if (vm.warning !== undefined) task.warn(vm.warning);
  return vm;
}

export function vmActionTask<Result extends VmInfo>(
  manager: Manager,
  user: User,
  action: { readonly verb: keyof typeof verbs; readonly vm: string },
  work: () => Promise<Result>,
): StartedTask<Result> {
  const vm = named(manager, action.vm);
  const { title, finalStep } = verbs[action.verb];
  const spec = { kind: `vm.${action.verb}`, title: `${title} VM ${vm.name}`, vm, user, finalStep };
  return manager.tasks.start(spec, work, (info) => ({
    power: info.power,
    host: info.host,
    ...(info.warning && { warning: info.warning, subjects: info.subjects }),
  }));
}

export function removeVmTask(
  manager: Manager,
  user: User,
  nameOrId: string,
  how: RemovalRequest,
): StartedTask<Removal> {
  const vm = named(manager, nameOrId);
  const finalStep = 'the VM is being removed';
  return manager.tasks.start(
    { kind: 'vm.remove', title: `Remove VM ${vm.name}`, vm, user, finalStep },
    () => manager.discardVm(nameOrId, how),
    ({ binItem }) => (binItem === null ? undefined : { binItem: binItem.id }),
  );
}

export function createVmTask(
  manager: Manager,
  user: User,
  request: VmRequest,
): StartedTask<VmInfo> {
  const { name } = request;
  const cancelling =
    hostSourcesOf(request).size > 0
      ? { cancelRole: 'operator' as const }
      : { finalStep: 'the disks are being created' };
  return manager.tasks.start(
    {
      kind: 'vm.create',
      title: `Create VM ${name}`,
      vm: { vm: null, name, project: request.project },
      user,
      ...cancelling,
    },
    async (task) => created(task, await manager.createVm(request, task)),
    ({ id }) => ({ vm: id }),
  );
}

export function createShareTask(
  manager: Manager,
  user: User,
  request: ShareRequest,
): StartedTask<{ vm: string }> {
  const { name, project } = request;
  const vm = { vm: null, name, project };
  return manager.tasks.start(
    { kind: 'vm.create', title: `Create share ${name}`, vm, user, cancelRole: 'operator' },
    (task) => manager.shares.create(request, task),
  );
}

export function recoverVmTask(
  manager: Manager,
  user: User,
  original: string,
  request: RecoveryRequestBody,
): StartedTask<RecoveredVm> {
  const vm = named(manager, original);
  return manager.tasks.start(
    { kind: 'vm.recover', title: `Recover VM ${vm.name} as ${request.name}`, vm, user },
    ({ control }) => manager.recoverVm(original, request, control),
    (recovered) => ({ vm: recovered.vm.id }),
  );
}

/** `begun` resolves when the disks can be written. The task lasts until the VM is ready or removed. */
export function importVmTask(
  manager: Manager,
  user: User,
  request: VmRequest,
): { readonly id: string; readonly begun: Promise<VmImport> } {
  const { name } = request;
  const control = new Control();
  let started: TaskControl | undefined;
  const begun = manager.importVm(request, {
    control,
    progress: (...now) => started?.progress(...now),
  });
  const reason = importCancelled();
  function cancel(): void {
    control.cancel(reason.message);
    begun.then((work) => work.abort(reason)).catch(() => undefined);
  }
  const spec = {
    kind: 'vm.import',
    title: `Import VM ${name}`,
    vm: { vm: null, name, project: request.project },
    user,
  };
  const { id } = manager.tasks.start({ ...spec, cancel, cancelRole: 'operator' }, async (task) => {
    started = task;
    task.progress('Creating the disks');
    const work = await begun;
    task.setVm({ vm: work.vm, name });
    // The client skips zeros, so only it knows how much is left.
    await manager.tasks.during(work.done, () =>
      task.progress(`${roundSize(work.writtenBytes())} written`),
    );
    return { vm: work.vm };
  });
  return { id, begun };
}

/** Follows a disk whose policy has been changed, until it complies. */
export function diskPolicyTask(
  manager: Manager,
  user: User,
  disk: ObjectInfo,
): StartedTask<object> {
  const vm = { vm: disk.vm, name: disk.vmName };
  const title = `Apply the storage policy of ${disk.vmName}/${disk.label}`;
  return manager.tasks.follow(
    disk.object,
    { kind: 'disk.policy', title, vm, user, finalStep: 'the disk has its new policy' },
    async (task) => {
      const { policy, problems, resync, next, unreadableBytes } = manager.object(disk.object);
      // Unreadable blocks are one of the problems, and no policy ends that one.
      if (
        problems.length === (unreadableBytes > 0 ? 1 : 0) &&
        resync === null &&
        next.length === 0
      ) {
        return { policy: policyText(policy) };
      }
      if (resync === null) task.progress(problems.join('; '));
      else if (resync.isEstimating === true) task.progress('Estimating what is left to copy');
      else {
        const { bytesDone, bytesLeft } = resync;
        task.progress(
          `${roundSize(bytesLeft)} left to copy`,
          (100 * bytesDone) / (bytesDone + bytesLeft),
        );
      }
      return null;
    },
  );
}
