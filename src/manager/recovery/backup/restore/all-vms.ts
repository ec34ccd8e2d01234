// The task that restores the VMs and jobs of a lost cluster. Each VM is a task of its own on some host, and fails on its own. A VM
// is recognised by its lineage or its UUID, so a second run restores only what is missing.

import { restoresPerHost } from '../../../../model/backup/backup.ts';
import { lineageIdOf } from '../../../../model/backup/lineage.ts';
import { lossText } from '../../../../model/backup/losses.ts';
import { collectJobs, type SavedJob } from '../../../../model/backup/saved-jobs.ts';
import { asHoldfastError, isError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { originOf } from '../../../../model/standby/standby.ts';
import { uuidOf } from '../../../../model/vm/machine-settings.ts';
import type {
  JobOutcome,
  RestoreAllRequestBody,
  RestoreAllResult,
  VmOutcome,
} from '../../../../schema/backup/restore.ts';
import type { RestoreTaskResult } from '../../../../schema/backup/results.ts';
import type { Task } from '../../../../schema/tasks.ts';
import { assertPoolMapping } from '../../../cluster/pools/supply.ts';
import { compareTexts } from '../../../name-order.ts';
import { originsHere } from '../../../services/records/ownership.ts';
import { addressOf, requireRepositories } from '../../../services/repositories/requests.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import type { BackupJobs } from '../jobs/jobs.ts';
import { type JobRestore, restoreJob } from './all-jobs.ts';
import { ClusterProgress } from './cluster-progress.ts';
import type { Delegation } from './delegation.ts';
import { HostSlots } from './host-slots.ts';
import { assertIdentityChosen, type Survey, survey, unreadNotes } from './inheritance.ts';
import type { BackupChecks, NewVmRestores, Order } from './new-vm.ts';
import { type Choice, newestBackups } from './newest-backups.ts';
import { restoreSchedules, withoutJobs } from './saved-schedules.ts';
import { inStartOrder, type Ordered } from './start-order.ts';
import { type SharedByAttempts, VmAttempts, type WantedVm } from './vm-attempts.ts';

const begunNote =
  'A VM of this name is being created or removed, and the restore will wait for that';

interface Parts {
  readonly restores: NewVmRestores;
  readonly delegation: Delegation;
  readonly backupJobs: BackupJobs;
}

interface Run extends SharedByAttempts {
  readonly restores: NewVmRestores;
  readonly request: RestoreAllRequestBody;
  readonly checks: BackupChecks;
  readonly surveyed: Survey;
  /** The jobs in the backups so far, by name. */
  readonly savedJobs: Map<string, SavedJob>;
}

/** One VM's place in the run. */
interface Turn extends Pick<WantedVm, 'rank' | 'passTurn' | 'report'> {
  /** The outcomes of the unfinished VMs that it starts after. */
  readonly earlier: readonly Promise<VmOutcome>[];
}

type Outcome = Pick<VmOutcome, 'outcome' | 'vm' | 'notes'> & Partial<VmOutcome>;

export async function restoreAll(
  context: ManagerContext,
  { restores, delegation, backupJobs }: Parts,
  request: RestoreAllRequestBody,
  checks: BackupChecks & Pick<JobRestore, 'isJob'>,
  user: string | null,
): Promise<Task<RestoreAllResult>> {
  const { storage, tasks, clock, settings } = context;
  assertPoolMapping(context.settings, request.pools);
  const at = addressOf(request);
  const list = await requireRepositories(context).list(at);
  const handovers = await requireRepositories(context).handovers(at);
  await storage.caughtUp();
  const contents = { ...list, handovers, now: clock.wallTime(), present: originsHere(context) };
  const newest = newestBackups(contents, request);
  for (const { backup, isSuperseded } of newest) {
    if (!isSuperseded && !contents.present.has(lineageIdOf(backup)))
      assertIdentityChosen(context, request, backup);
  }
  const title = `${request.dryRun ? 'Plan to restore' : 'Restore'} the VMs in ${request.repository}`;
  return tasks.begin({ kind: 'backup.restoreAll', title, user }, async (task) => {
    const { control } = task;
    const choices = request.dryRun
      ? newest.map((choice) => ({ ...choice, after: [] }))
      : await inStartOrder(requireRepositories(context), at, newest);
    if (list.unreadable.length > 0) {
      task.warn(
        'Some backups cannot be read, so a VM may be missing or older. `holdfast backup list` shows them.',
      );
    }
    const surveyed = await survey(context, at);
    for (const note of unreadNotes(surveyed)) task.warn(`${note}.`);
    const savedJobs = new Map<string, SavedJob>();
    const ids = request.dryRun ? [] : choices.map(({ backup }) => backup.id);
    const sample = { at, repositoryId: list.repository.id, backup: ids[0] ?? '' };
    const slots = new HostSlots(context, request.perHost ?? restoresPerHost.default, (host) =>
      delegation.problemOf(host, sample),
    );
    control.onCancel((reason) => slots.close(reason));
    const shared = { context, delegation, slots, control, user };
    const run = { ...shared, restores, request, checks, surveyed, savedJobs };
    const progress = new ClusterProgress(choices);
    const ended = requireRepositories(context).holding(at, ids, () =>
      restoreEach(run, choices, progress),
    );
    const vms = await tasks
      .during(ended, () => {
        slots.assign();
        task.progress(progress.text(), progress.percent());
      })
      .finally(context.onStop(() => control.cancel('The daemon is stopping')));
    const newIds = new Map(choices.map(({ backup }, index) => [backup.vm, vms[index]?.vm ?? null]));
    const how = { ...checks, settings, backupJobs, request, sourceId: list.repository.id, newIds };
    const jobs: JobOutcome[] = [];
    for (const job of savedJobs.values()) jobs.push(await restoreJob(how, job));
    const unusedHosts = slots.leftOut();
    return {
      vms: vms.sort((a, b) => compareTexts(a.name, b.name)),
      jobs,
      ...(unusedHosts.length > 0 && { unusedHosts }),
    };
  });
}

/** The VMs begin one after another, and are filled side by side. A cancellation waits for those that have begun. */
async function restoreEach(
  run: Run,
  choices: readonly Ordered[],
  progress: ClusterProgress,
): Promise<VmOutcome[]> {
  const outcomes: Promise<VmOutcome>[] = [];
  const unfinished = new Map<Choice, Promise<VmOutcome>>();
  for (const [rank, choice] of choices.entries()) {
    if (run.control.cancellation !== null) break;
    const turn = Promise.withResolvers<void>();
    const outcome = outcomeOf(run, choice, {
      rank,
      passTurn: turn.resolve,
      report: (text, percent) => progress.report(choice, text, percent),
      earlier: [...unfinished].flatMap(([{ name }, it]) =>
        choice.after.includes(name) ? [it] : [],
      ),
    }).then((ended) => {
      unfinished.delete(choice);
      progress.end(choice, ended.outcome);
      turn.resolve();
      return ended;
    });
    unfinished.set(choice, outcome);
    outcomes.push(outcome);
    await turn.promise;
  }
  const all = await Promise.all(outcomes);
  run.control.assertWanted();
  return all;
}

async function outcomeOf(run: Run, choice: Choice, turn: Turn): Promise<VmOutcome> {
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
    return { ...facts, ...(await restoreIfMissing(run, choice, turn)) };
  } catch (error) {
    const { message, hint } = asHoldfastError(error);
    const advice = error === choice.refusal ? `. ${hint.slice(0, -1)}` : '';
    return { ...facts, outcome: 'failed', error: message + advice };
  }
}

async function restoreIfMissing(
  run: Run,
  { name, backup, refusal, notes: ofChoice }: Choice,
  { earlier, ...turn }: Turn,
): Promise<Outcome> {
  const { context, restores, request, checks, surveyed, savedJobs } = run;
  const { storage } = context;
  const wanted = { ...request, name, identity: request.identity ?? 'keep' };
  const order = await restores.order(backup.id, wanted, checks, surveyed);
  const { copy } = order;
  const isLive = request.live === true && copy.request.template !== true;
  // If this cluster lacks a job of its own, a user has removed that.
  if (wanted.identity === 'keep' && backup.clusterId !== context.clusterId)
    collectJobs(
      savedJobs,
      (await requireRepositories(context).read(order.at, backup.id)).definition,
    );
  const present = (): VmId | null =>
    storage
      .vms()
      .filter(({ lifecycle }) => lifecycle === 'ready')
      .find(
        ({ vm, spec }) =>
          originOf(vm, spec) === lineageIdOf(backup) ||
          (wanted.identity === 'new'
            ? spec.name === name
            : (spec.uuid ?? uuidOf(vm)) === copy.request.uuid),
      )?.vm ?? null;
  const known = present();
  if (known !== null) return { outcome: 'present', vm: known, notes: [] };
  if (refusal !== null) throw refusal;
  const notes = storage.wasRemoved(backup.vm as VmId)
    ? ['It was removed from this cluster', ...ofChoice]
    : ofChoice;
  if (request.dryRun === true) {
    const isBegun = storage.vmsNamed(name).some(({ lifecycle }) => lifecycle !== 'ready');
    const more = isBegun ? [begunNote] : [...copy.notes, ...(await restores.check(copy, isLive))];
    return { outcome: 'restorable', vm: null, notes: [...notes, ...more] };
  }
  if (isLive && earlier.length > 0) {
    turn.passTurn();
    await Promise.all(earlier);
  }
  const schedules = order.schedules && withoutJobs(order.schedules, savedJobs);
  const sent = { ...order, isLive, ...(schedules && { schedules }) };
  const restored = await new VmAttempts(run, { ...turn, order: sent, present }).run();
  if (restored.host === undefined) return { outcome: 'present', vm: restored.vm, notes: [] };
  const { vm, host, task } = restored;
  const result = restored.result ?? (await completed(context, sent, vm, host));
  const losses = result.lost
    ? [`${lossText(result.lost)}; \`holdfast task show ${task} --output json\` lists the ranges`]
    : [];
  const made = { vm, host, notes: [...losses, ...notes, ...result.notes] };
  if (result.startError === undefined) return { ...made, outcome: 'restored' };
  return {
    ...made,
    outcome: 'failed',
    error: `It is being restored, but has not started: ${result.startError}`,
  };
}

/** Repeats the last steps for a VM that has become ready on a host which then fell silent. */
async function completed(
  context: ManagerContext,
  { copy, schedules, salvage, isLive }: Order,
  vm: VmId,
  host: string,
): Promise<Pick<RestoreTaskResult, 'notes' | 'lost' | 'startError'>> {
  const { name } = copy.request;
  const notes = [
    ...(salvage ? [`${host} has not reported whether any data was lost`] : []),
    ...copy.notes,
    ...(schedules ? await restoreSchedules(context, { vm, name }, schedules) : []),
  ];
  if (!isLive) return { notes };
  return context.power.start(vm).then(
    () => ({ notes }),
    (error: unknown) =>
      isError(error, 'already-running')
        ? { notes }
        : { notes, startError: asHoldfastError(error).message },
  );
}
