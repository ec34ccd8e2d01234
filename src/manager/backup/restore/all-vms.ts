// The task that restores the VMs of a lost cluster. Each VM is a task of its own, and fails on its own. A VM is recognised
// by its UUID, so a second run restores only what is missing.

import { lossText } from '../../../model/backup/losses.ts';
import { asHoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { uuidOf } from '../../../model/vm/machine-settings.ts';
import type {
  RestoreAllRequestBody,
  RestoreAllResult,
  VmOutcome,
} from '../../../schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../schema/backup/results.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { ManagerContext } from '../../context/manager.ts';
import type { TaskControl } from '../../tasks/registry.ts';
import { addressOf, repositoriesOf } from '../repository/requests.ts';
import type { BackupChecks, NewVmRestores } from './new-vm.ts';
import { type Choice, newestBackups } from './newest-backups.ts';

interface Run {
  readonly context: ManagerContext;
  readonly restores: NewVmRestores;
  readonly request: RestoreAllRequestBody;
  readonly checks: BackupChecks;
  readonly user: string | null;
  readonly task: TaskControl;
}

export async function restoreAll(
  context: ManagerContext,
  restores: NewVmRestores,
  request: RestoreAllRequestBody,
  checks: BackupChecks,
  user: string | null,
): Promise<Task<RestoreAllResult>> {
  const { storage, tasks } = context;
  const list = await repositoriesOf(context).list(addressOf(request));
  const choices = newestBackups(list, request);
  await storage.caughtUp();
  const title = `${request.dryRun ? 'Plan to restore' : 'Restore'} the VMs in ${request.repository}`;
  const started = tasks.start({ kind: 'backup.restoreAll', title, user }, async (task) => {
    if (list.unreadable.length > 0) {
      task.warn(
        'Some backups cannot be read, so a VM may be missing or older. `holdfast backup list` shows them.',
      );
    }
    const vms: VmOutcome[] = [];
    const ids = request.dryRun ? [] : choices.map(({ backup }) => backup.id);
    await repositoriesOf(context).holding(addressOf(request), ids, async () => {
      for (const choice of choices) {
        task.progress(
          `${choice.name} (${vms.length + 1} of ${choices.length})`,
          (100 * vms.length) / choices.length,
        );
        vms.push(await outcomeOf({ context, restores, request, checks, user, task }, choice));
        task.control.assertWanted();
      }
    });
    return { vms: vms.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name)) };
  });
  return tasks.stateOf(started);
}

async function outcomeOf(run: Run, choice: Choice): Promise<VmOutcome> {
  const { name, backup } = choice;
  const facts = {
    name,
    backup: backup.id,
    createdAt: backup.createdAt,
    vm: null,
    error: null,
    notes: [],
  };
  if (choice.isSuperseded) return { ...facts, outcome: 'superseded' };
  try {
    return { ...facts, ...(await restoreIfMissing(run, choice)) };
  } catch (error) {
    return { ...facts, outcome: 'failed', error: asHoldfastError(error).message };
  }
}

async function restoreIfMissing(
  { context: { storage, tasks }, restores, request, checks, user, task }: Run,
  { name, backup, notes: ofChoice }: Choice,
): Promise<Pick<VmOutcome, 'outcome' | 'vm' | 'notes'>> {
  const order = await restores.order(backup.id, { ...request, name, identity: 'keep' }, checks);
  const { copy } = order;
  const present = storage
    .vms()
    .filter(({ lifecycle }) => lifecycle === 'ready')
    .find(({ vm, spec }) => vm === backup.vm || (spec.uuid ?? uuidOf(vm)) === copy.request.uuid);
  if (present !== undefined) return { outcome: 'present', vm: present.vm, notes: [] };
  const notes = storage.wasRemoved(backup.vm as VmId)
    ? ['It was removed from this cluster', ...ofChoice]
    : ofChoice;
  if (request.dryRun === true) {
    return {
      outcome: 'restorable',
      vm: null,
      notes: [...notes, ...copy.notes, ...(await restores.check(copy))],
    };
  }
  const begun = await restores.begin(order, user);
  // It may have ended, or be past its final step.
  task.control.onCancel(() => void tasks.cancel(begun.id).catch(() => undefined));
  const { vm, lost, notes: differences } = (await tasks.resultOf(begun)) as RestoreTaskResult;
  const losses = lost
    ? [`${lossText(lost)}; \`holdfast task show ${begun.id} --output json\` lists the ranges`]
    : [];
  return { outcome: 'restored', vm, notes: [...losses, ...notes, ...differences] };
}
