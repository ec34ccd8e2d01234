// Reads backup jobs from the cluster's settings, and their progress from the VMs' records.

import {
  type Job,
  type JobProgress,
  jobLimits,
  jobOf,
  progressKeyOf,
  progressOf,
  scheduleOf,
  selects,
} from '../../../model/backup/job.ts';
import { isRunOpen, type JobMember } from '../../../model/backup/job-run.ts';
import { type SavedJob, savedJobOf } from '../../../model/backup/saved-jobs.ts';
import { finished, interruption, type Schedule, stateOf } from '../../../model/backup/schedule.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { definedOf, sameJson } from '../../../model/json.ts';
import { isVmRecord } from '../../../model/names.ts';
import { atOnce, flatMapOf, type Work } from '../../../ports/slices.ts';
import type { BackupJobReply, JobVmReply } from '../../../schema/backup/jobs.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { sortedByName } from '../../name-order.ts';
import { changeValue, type RecordsContext, readValues } from './backup-values.ts';
import { temporaryMarks } from './temporary.ts';

export interface CoveredVms {
  readonly job: Job;
  readonly members: readonly JobMember[];
}

export function readJob({ settings }: RecordsContext, name: string): Job | null {
  const stored = settings.get('backupJob', name);
  return stored && jobOf(name, stored, settings.get('backupJobRuns', name));
}

export function readJobs(context: RecordsContext): Job[] {
  const names = [...context.settings.all('backupJob').keys()].sort();
  return names.flatMap((name) => readJob(context, name) ?? []);
}

export const readCovered = (...which: Parameters<typeof findCovered>): CoveredVms[] =>
  atOnce(findCovered(...which));

/** Each job with the VMs that it covers, of these or of all. */
export function* findCovered(
  context: RecordsContext,
  vms?: readonly VmId[],
  jobs: readonly Job[] = readJobs(context),
): Work<CoveredVms[]> {
  if (jobs.length === 0) return [];
  const { storage, clock } = context;
  const now = clock.wallTime();
  const temporary = temporaryMarks(storage, vms);
  const views = yield* flatMapOf(vms ?? storage.vmIds(), (vm) => {
    const view = storage.vm(vm);
    return view?.lifecycle === 'ready' && isVmRecord(view.name) && !temporary.has(vm) ? [view] : [];
  });
  const reachable = new Set(storage.reachableHosts());
  const covered: CoveredVms[] = [];
  for (const job of jobs) {
    yield;
    const values = readValues(context, progressKeyOf(job.name), vms);
    const stored = new Map(values.map(({ vm, value }) => [vm, value as JobProgress]));
    const members = yield* flatMapOf(views, (view) => {
      const { vm, spec } = view;
      if (spec.standby !== undefined || !selects(job, vm, spec)) return [];
      return [memberOf(view, scheduleOf(job, vm, stored.get(vm) ?? null, now), reachable)];
    });
    covered.push({ job, members });
  }
  return covered;
}

/** Also of a standby VM, which a demotion or a promotion still or already takes for an ordinary one. */
export function jobSchedulesOf(context: RecordsContext, vm: VmId): Schedule[] {
  const spec = context.storage.vm(vm)?.spec;
  return readJobs(context).flatMap((job) => {
    if (spec === undefined || !selects(job, vm, spec)) return [];
    const stored = readValues(context, progressKeyOf(job.name), [vm])[0]?.value ?? null;
    return scheduleOf(job, vm, stored as JobProgress | null, context.clock.wallTime());
  });
}

/** For a backup of the VM, whose manifest must stay small. */
export function jobsToSave(context: RecordsContext, { vm, spec }: VmView): SavedJob[] {
  const versionOf = (name: string) => context.settings.versionOf('backupJob', name)?.[0] ?? 0;
  return readJobs(context)
    .filter((job) => selects(job, vm, spec))
    .slice(0, jobLimits.maxInBackup)
    .map((job) => savedJobOf(job.name, job, versionOf(job.name)));
}

function memberOf(view: VmView, schedule: Schedule, reachable: ReadonlySet<HostId>): JobMember {
  const { vm, name, accessible } = view;
  const { unsettledOn } = schedule;
  const isActive = accessible.accessible && unsettledOn !== undefined && reachable.has(unsettledOn);
  return { vm, name, schedule, isActive, problem: accessible.accessible ? null : accessible.text };
}

/** As `changeSchedule`. It also works for a VM that has left the job during its backup. */
export function changeProgress(
  context: RecordsContext,
  vm: VmId,
  name: string,
  edit: (current: Schedule) => Schedule | null,
): Promise<boolean> {
  return changeValue(context, vm, progressKeyOf(name), (value) => {
    const job = readJob(context, name);
    if (job === null) return value;
    const current = scheduleOf(job, vm, value as JobProgress | null, context.clock.wallTime());
    const edited = edit(current);
    return edited === null || sameJson(edited, current) ? value : progressOf(job, edited);
  });
}

export function* jobInfo(
  context: RecordsContext,
  { job, members }: CoveredVms,
): Work<BackupJobReply> {
  const { name, settings, repositoryId, tag, project, exclude, parallel, retries } = job;
  const now = context.clock.wallTime();
  const vms = yield* flatMapOf(sortedByName(members), (member) => [vmInfo(context, member, now)]);
  const isOpen = isRunOpen(job, now);
  return {
    name,
    ...settings,
    repositoryId,
    ...definedOf({ tag, project }),
    exclude,
    excludedNames: exclude.map((vm) => context.storage.vm(vm)?.name ?? null),
    parallel,
    retries,
    state: job.isPaused ? 'paused' : isOpen ? 'running' : restingState(job, vms),
    nextAt: isOpen ? job.followingAt : job.plan.nextAt,
    lastRun: job.last,
    vms,
  };
}

function restingState({ last }: Job, vms: readonly JobVmReply[]): BackupJobReply['state'] {
  if (vms.some(({ state, error }) => state === 'missed' || error !== null)) return 'failed';
  return last === null ? 'new' : 'ok';
}

/** The schedule as users see it. No host can record the interruption of a backup while the VM is inaccessible. */
export function withLostRunEnded(
  { storage }: RecordsContext,
  vm: VmId,
  stored: Schedule,
): Schedule {
  const { running } = stored;
  if (running === null || storage.reachableHosts().includes(running.host)) return stored;
  return storage.vm(vm)?.accessible.accessible ? stored : finished(stored, interruption(running));
}

function vmInfo(context: RecordsContext, member: JobMember, now: number): JobVmReply {
  const { vm, name } = member;
  const schedule = withLostRunEnded(context, vm, member.schedule);
  const { nextAt, last, lastSuccessAt } = schedule;
  const state = stateOf(schedule, now);
  const isWaiting = nextAt <= now && (state === 'new' || state === 'ok' || state === 'failed');
  return {
    vm,
    vmName: name,
    state: isWaiting ? 'waiting' : state,
    nextAt,
    lastSuccessAt,
    error: last?.error ?? null,
  };
}

/** With `vms`, each job is described as if it covered no others. */
export function* jobInfos(context: RecordsContext, vms?: readonly VmId[]): Work<BackupJobReply[]> {
  const infos: BackupJobReply[] = [];
  for (const covered of yield* findCovered(context, vms))
    infos.push(yield* jobInfo(context, covered));
  return infos;
}
