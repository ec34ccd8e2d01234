// `backup job set|list|run|pause|resume|remove`. A job is a cluster setting, so any host can change it.

import {
  type Job,
  type JobPlan,
  jobLimits,
  progressKeyOf,
  type StoredJob,
} from '../../../../model/backup/job.ts';
import { selectionText } from '../../../../model/backup/job-run.ts';
import {
  nextAfter,
  type ScheduleSettings,
  scheduleService,
} from '../../../../model/backup/schedule.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import { action, advise } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import { definedOf } from '../../../../model/json.ts';
import { assertRoom, type Precondition } from '../../../../model/settings/editor.ts';
import { unknownProject } from '../../../../model/settings/projects.ts';
import { atOnce, inSlices } from '../../../../ports/slices.ts';
import type {
  BackupJobBody,
  BackupJobReply,
  JobSavedReply,
} from '../../../../schema/backup/jobs.ts';
import {
  type CoveredVms,
  changeProgress,
  findCovered,
  jobInfo,
  jobInfos,
  readCovered,
  readJob,
} from '../../../services/records/backup-jobs.ts';
import { assertAccessible } from '../../../services/vm/in-use.ts';
import type { ScheduleContext } from '../schedules/context.ts';
import { assertKeepsEncryption, checkSettings, openRepository } from '../schedules/settings.ts';
import type { JobSummaries } from './job-summaries.ts';

export class BackupJobs {
  readonly #context: ScheduleContext;
  readonly #summaries: JobSummaries;

  constructor(context: ScheduleContext, summaries: JobSummaries) {
    this.#context = context;
    this.#summaries = summaries;
  }

  /** With a VM: the jobs that cover it, each with that VM alone. */
  async list(nameOrId?: string): Promise<BackupJobReply[]> {
    const context = this.#context;
    await context.storage.caughtUp();
    if (nameOrId === undefined) return inSlices(context.clock, jobInfos(context));
    return readCovered(context, [context.views.find(nameOrId).vm])
      .filter(({ members }) => members.length > 0)
      .map((covered) => atOnce(jobInfo(context, covered)));
  }

  async show(name: string): Promise<BackupJobReply> {
    return this.#info(await this.#allCovered(name));
  }

  /** For the metrics, which do not wait for other hosts. */
  known(): BackupJobReply[] {
    return atOnce(jobInfos(this.#context));
  }

  /** The checks of `set` that need neither the VMs nor the repository. */
  check(name: string, { project, ...settings }: BackupJobBody): void {
    const context = this.#context;
    checkSettings(context, name, settings);
    if (project !== undefined && context.settings.get('project', project) === null)
      throw unknownProject(project);
    this.#assertRoom(name);
  }

  /** Creates or replaces the job. */
  async set(
    name: string,
    request: BackupJobBody,
    condition?: Precondition,
    { startsPaused = false } = {},
  ): Promise<JobSavedReply> {
    const context = this.#context;
    const { defaultParallel, defaultRetries } = jobLimits;
    const { newRepository, unencrypted, tag, project, exclude: excluded = [], ...rest } = request;
    const { parallel = defaultParallel, retries = defaultRetries, ...settings } = rest;
    this.check(name, request);
    await context.storage.caughtUp();
    const before = context.settings.get('backupJob', name);
    const exclude = this.#idsOf(excluded, before);
    if (before !== null && !unencrypted) assertKeepsEncryption(context, before.settings, settings);
    const repositoryId = await openRepository(context, settings, newRepository);
    const job = (current: StoredJob | null): StoredJob => ({
      id: current?.id ?? context.random.id(),
      settings,
      repositoryId,
      ...definedOf({ tag, project }),
      exclude,
      parallel,
      retries,
      isPaused: current?.isPaused ?? startsPaused,
      ...(current?.settings.calendar === settings.calendar &&
        definedOf({ extraUntil: current.extraUntil })),
      plan: current?.settings.calendar === settings.calendar ? current.plan : this.#plan(settings),
    });
    const saved = await this.#save(name, job, condition);
    const text = `Backup job ${name} backs up ${selectionText(saved)} to ${settings.repository}: ${settings.calendar}`;
    context.emit('backup.jobSet', text, undefined, { job: name });
    return saved;
  }

  /** Begins a run for all its VMs. One that is under way ends. An extra run displaces no backup. */
  async run(name: string, isExtra = false): Promise<JobSavedReply> {
    if (isExtra) this.#context.upgrade.require('extraRuns');
    return this.#save(name, () => {
      const { extraUntil: _, ...job } = this.#active(name);
      const plan = this.#plan(job.settings);
      const extra = isExtra && { extraUntil: plan.nextAt };
      return { ...job, ...extra, plan: { ...plan, nextAt: plan.plannedAt } };
    });
  }

  /** Makes the backup of one VM due now. The reply has that VM alone. */
  async runVm(nameOrId: string, name: string, isExtra = false): Promise<BackupJobReply> {
    const context = this.#context;
    if (isExtra) context.upgrade.require('extraRuns');
    await context.storage.caughtUp();
    const view = context.views.find(nameOrId);
    this.#active(name);
    if (this.#covered(name, [view.vm]).members.length === 0) {
      throw new HoldfastError('conflict', `Backup job ${name} does not cover VM ${view.name}`, {
        hint: advise`${action('GET /v1/backup-jobs', { job: name })} lists its VMs.`,
      });
    }
    assertAccessible(view);
    const now = context.clock.wallTime();
    await changeProgress(context, view.vm, name, (it) =>
      it.nextAt <= now
        ? it
        : { ...it, nextAt: now, plannedAt: now, extraUntil: isExtra ? nextAfter(it, now) : 0 },
    );
    return atOnce(jobInfo(context, this.#covered(name, [view.vm])));
  }

  /** Backups that have begun go on, but prune nothing. Runs that fall into the pause are not made up for. */
  async setPaused(name: string, isPaused: boolean): Promise<JobSavedReply> {
    const saved = await this.#save(name, () => {
      const job = this.#stored(name);
      return job.isPaused === isPaused ? job : { ...job, isPaused, plan: this.#plan(job.settings) };
    });
    const text = `Backup job ${name} was ${isPaused ? 'paused' : 'resumed'}`;
    this.#context.emit('backup.jobSet', text, undefined, { job: name });
    return saved;
  }

  /** Its backups stay. So does its progress in the record of an inaccessible VM, where it has no effect. */
  async remove(name: string): Promise<JobSavedReply> {
    const { settings, storage, emit } = this.#context;
    const covered = await this.#allCovered(name);
    const write = await settings.change('backupJob', () => null, name);
    await this.#summaries.cutShort(covered);
    emit('backup.jobRemoved', `Backup job ${name} was removed`, undefined, { job: name });
    await settings.set('backupJobRuns', null, name);
    const removal = { service: scheduleService, key: progressKeyOf(name), value: null };
    const { values } = storage.getMetadata(removal.service, removal.key);
    await storage.setAllMetadata(values.map(({ vm }) => ({ vm, ...removal, condition: {} })));
    return { ...(await this.#info(covered)), ...write };
  }

  #save(name: string, changed: (job: StoredJob | null) => StoredJob, condition?: Precondition) {
    const { settings } = this.#context;
    return settings.edit(async (set): Promise<JobSavedReply> => {
      const before = settings.get('backupJob', name);
      const job = changed(before);
      this.#assertRoom(name);
      const replaced =
        (before ?? job).plan.id === job.plan.id ? null : await this.#allCovered(name);
      const write = await set('backupJob', job, name);
      if (replaced !== null) await this.#summaries.cutShort(replaced);
      return { ...(await this.#info(await this.#allCovered(name))), ...write };
    }, condition);
  }

  #info(covered: CoveredVms): Promise<BackupJobReply> {
    return inSlices(this.#context.clock, jobInfo(this.#context, covered));
  }

  async #allCovered(name: string): Promise<CoveredVms> {
    const context = this.#context;
    this.#stored(name);
    const work = findCovered(context, undefined, [readJob(context, name) as Job]);
    return (await inSlices(context.clock, work))[0] as CoveredVms;
  }

  #plan(settings: ScheduleSettings): JobPlan {
    const { random, clock } = this.#context;
    const now = clock.wallTime();
    return { id: random.id(), nextAt: nextAfter(settings, now), plannedAt: now };
  }

  /** An id that is excluded already stays valid after its VM was removed. */
  #idsOf(namesOrIds: readonly string[], current: StoredJob | null): VmId[] {
    const { storage, views } = this.#context;
    const isKept = (vm: VmId): boolean => current?.exclude.includes(vm) || storage.wasRemoved(vm);
    const ids = namesOrIds.map((one) => (isKept(one as VmId) ? (one as VmId) : views.find(one).vm));
    return [...new Set(ids)];
  }

  #assertRoom(name: string): void {
    const all = this.#context.settings.all('backupJob');
    if (!all.has(name)) assertRoom(all.size, jobLimits.maxJobs, 'backup jobs');
  }

  #stored(name: string): StoredJob {
    const job = this.#context.settings.get('backupJob', name);
    if (job !== null) return job;
    throw new HoldfastError('unknown-object', `There is no backup job ${name}`, {
      hint: advise`Run ${action('GET /v1/backup-jobs')} to see the names.`,
    });
  }

  #active(name: string): StoredJob {
    const job = this.#stored(name);
    if (!job.isPaused) return job;
    throw new HoldfastError('conflict', `Backup job ${name} is paused`, {
      hint: advise`Resume it first: ${action('POST /v1/backup-jobs/:job/resume', { job: name })}.`,
    });
  }

  #covered(name: string, vms?: readonly VmId[]): CoveredVms {
    this.#stored(name);
    return readCovered(this.#context, vms, [readJob(this.#context, name) as Job])[0] as CoveredVms;
  }
}
