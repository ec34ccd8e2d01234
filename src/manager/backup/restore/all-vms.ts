// The task that restores the VMs and jobs of a lost cluster. Each VM is a task of its own, and fails on its own. A VM is
// recognised by its lineage or its UUID, so a second run restores only what is missing.

import { lineageIdOf } from '../../../model/backup/lineage.ts';
import { lossText } from '../../../model/backup/losses.ts';
import { collectJobs, type SavedJob } from '../../../model/backup/saved-jobs.ts';
import { asHoldfastError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { originOf } from '../../../model/standby/standby.ts';
import { uuidOf } from '../../../model/vm/machine-settings.ts';
import type {
  JobOutcome,
  RestoreAllRequestBody,
  RestoreAllResult,
  VmOutcome,
} from '../../../schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../schema/backup/results.ts';
import type { Task } from '../../../schema/tasks.ts';
import { compareTexts } from '../../name-order.ts';
import { assertPoolMapping } from '../../pools/supply.ts';
import { originsHere } from '../../records/ownership.ts';
import { addressOf, repositoriesOf } from '../../repositories/requests.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { TaskControl } from '../../tasks/registry.ts';
import type { BackupJobs } from '../jobs/jobs.ts';
import { type JobRestore, restoreJob } from './all-jobs.ts';
import { type Survey, survey, unreadNotes } from './inheritance.ts';
import type { BackupChecks, NewVmRestores } from './new-vm.ts';
import { type Choice, newestBackups } from './newest-backups.ts';
import { withoutJobs } from './saved-schedules.ts';
import { inStartOrder } from './start-order.ts';

const twinWarning =
  'Start the restored VMs only if their former cluster is off. Once they are backed up to this repository, even by a job, they count as the successors of the VMs there. To practise a restore, give --identity new.';

interface Run {
  readonly context: ManagerContext;
  readonly restores: NewVmRestores;
  readonly request: RestoreAllRequestBody;
  readonly checks: BackupChecks;
  readonly user: string | null;
  readonly task: TaskControl;
  readonly surveyed: Survey;
  /** The jobs in the backups so far, by name. */
  readonly savedJobs: Map<string, SavedJob>;
}

export async function restoreAll(
  context: ManagerContext,
  restores: NewVmRestores,
  backupJobs: BackupJobs,
  request: RestoreAllRequestBody,
  checks: BackupChecks & Pick<JobRestore, 'isJob'>,
  user: string | null,
): Promise<Task<RestoreAllResult>> {
  const { storage, tasks, clock, settings } = context;
  assertPoolMapping(context.settings, request.pools);
  const at = addressOf(request);
  const list = await repositoriesOf(context).list(at);
  const handovers = await repositoriesOf(context).handovers(at);
  await storage.caughtUp();
  const contents = { ...list, handovers, now: clock.wallTime(), present: originsHere(context) };
  const newest = newestBackups(contents, request);
  const title = `${request.dryRun ? 'Plan to restore' : 'Restore'} the VMs in ${request.repository}`;
  return tasks.begin({ kind: 'backup.restoreAll', title, user }, async (task) => {
    const choices = request.live ? await inStartOrder(repositoriesOf(context), at, newest) : newest;
    if (list.unreadable.length > 0) {
      task.warn(
        'Some backups cannot be read, so a VM may be missing or older. `holdfast backup list` shows them.',
      );
    }
    const surveyed = await survey(context, at);
    for (const note of unreadNotes(surveyed)) task.warn(`${note}.`);
    if (
      request.identity !== 'new' &&
      choices.some(({ backup }) => backup.clusterId !== context.clusterId)
    )
      task.warn(twinWarning);
    const savedJobs = new Map<string, SavedJob>();
    const run = { context, restores, request, checks, user, task, surveyed, savedJobs };
    const vms: VmOutcome[] = [];
    const ids = request.dryRun ? [] : choices.map(({ backup }) => backup.id);
    await repositoriesOf(context).holding(addressOf(request), ids, async () => {
      for (const choice of choices) {
        task.progress(
          `${choice.name} (${vms.length + 1} of ${choices.length})`,
          (100 * vms.length) / choices.length,
        );
        vms.push(await outcomeOf(run, choice));
        task.control.assertWanted();
      }
    });
    const newIds = new Map(choices.map(({ backup }, index) => [backup.vm, vms[index]?.vm ?? null]));
    const how = { ...checks, settings, backupJobs, request, sourceId: list.repository.id, newIds };
    const jobs: JobOutcome[] = [];
    for (const job of savedJobs.values()) jobs.push(await restoreJob(how, job));
    return { vms: vms.sort((a, b) => compareTexts(a.name, b.name)), jobs };
  });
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
  if (choice.isSuperseded) return { ...facts, outcome: 'superseded', notes: choice.notes };
  try {
    return { ...facts, ...(await restoreIfMissing(run, choice)) };
  } catch (error) {
    const { message, hint } = asHoldfastError(error);
    const advice = error === choice.refusal ? `. ${hint.slice(0, -1)}` : '';
    return { ...facts, outcome: 'failed', error: message + advice };
  }
}

async function restoreIfMissing(
  { context, restores, request, checks, user, task, surveyed, savedJobs }: Run,
  { name, backup, refusal, notes: ofChoice }: Choice,
): Promise<Pick<VmOutcome, 'outcome' | 'vm' | 'notes'> & Partial<VmOutcome>> {
  const { storage, tasks } = context;
  const wanted = { ...request, name, identity: request.identity ?? 'keep' };
  const order = await restores.order(backup.id, wanted, checks, surveyed);
  const { copy } = order;
  const isLive = request.live === true && copy.request.template !== true;
  // If this cluster lacks a job of its own, a user has removed that.
  if (wanted.identity === 'keep' && backup.clusterId !== context.clusterId)
    collectJobs(savedJobs, (await repositoriesOf(context).read(order.at, backup.id)).definition);
  const present = storage
    .vms()
    .filter(({ lifecycle }) => lifecycle === 'ready')
    .find(
      ({ vm, spec }) =>
        originOf(vm, spec) === lineageIdOf(backup) ||
        (wanted.identity === 'new'
          ? spec.name === name
          : (spec.uuid ?? uuidOf(vm)) === copy.request.uuid),
    );
  if (present !== undefined) return { outcome: 'present', vm: present.vm, notes: [] };
  if (refusal !== null) throw refusal;
  const notes = storage.wasRemoved(backup.vm as VmId)
    ? ['It was removed from this cluster', ...ofChoice]
    : ofChoice;
  if (request.dryRun === true) {
    return {
      outcome: 'restorable',
      vm: null,
      notes: [...notes, ...copy.notes, ...(await restores.check(copy, isLive))],
    };
  }
  const schedules = order.schedules && withoutJobs(order.schedules, savedJobs);
  const begun = await restores.begin({ ...order, isLive, ...(schedules && { schedules }) }, user);
  // It may have ended, or be past its final step.
  task.control.onCancel(() => void tasks.cancel(begun.id).catch(() => undefined));
  const {
    vm,
    lost,
    startError,
    notes: differences,
  } = (await tasks.resultOf(begun)) as RestoreTaskResult;
  const losses = lost
    ? [`${lossText(lost)}; \`holdfast task show ${begun.id} --output json\` lists the ranges`]
    : [];
  const made = { vm, notes: [...losses, ...notes, ...differences] };
  if (startError === undefined) return { ...made, outcome: 'restored' };
  return {
    ...made,
    outcome: 'failed',
    error: `It is being restored, but has not started: ${startError}`,
  };
}
