// One claimed run of a schedule: the backup, its result in the record, and then the checks, copies and pruning.

import type { RepositoryAddress, Retention } from '../../../../model/backup/backup.ts';
import { inheritedBackups } from '../../../../model/backup/inherited.ts';
import { isSummarised, settled } from '../../../../model/backup/job.ts';
import { expiredBackups } from '../../../../model/backup/retention.ts';
import {
  finished,
  isFrequent,
  isSameRun,
  type RunResult,
  runInSamePeriod,
  type Schedule,
  type ScheduledRun,
} from '../../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../../model/calendar/calendar.ts';
import { asHoldfastError, isError } from '../../../../model/errors.ts';
import type { Emit } from '../../../../model/events.ts';
import { counted } from '../../../../model/text/counted.ts';
import { pause } from '../../../../ports/clock.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { changeSchedule, readSchedules } from '../../../services/records/backup-schedules.ts';
import { readStatuses } from '../../../services/records/backup-status.ts';
import { isGone } from '../../../services/records/ownership.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { BackupOrder } from '../order.ts';
import type { ScheduledChecks } from './checks.ts';
import type { MadeBackup, ScheduleContext } from './context.ts';
import type { ScheduledCopies } from './scheduled-copies.ts';

const recordAgainAfterMs = 5000;
/** A frequent schedule repeats an event once in this period. It also prunes less often, because a sweep reads a file of every backup. */
const periodMinutes = { event: 60, prune: 10 };

export interface Run {
  readonly view: VmView;
  readonly schedule: Schedule;
  readonly claim: ScheduledRun;
  readonly copies: ScheduledCopies;
  readonly checks: ScheduledChecks;
  readonly isStopped: () => boolean;
  readonly onBackupEnded: () => void;
}

/** Never rejects. */
export async function carryOut(context: ScheduleContext, run: Run): Promise<void> {
  if (run.schedule.job === undefined) return attempt(context, run);
  const emit: Emit = (...event) => {
    if (!isLeftToSummary(context, run)) context.emit(...event);
  };
  await attempt({ ...context, emit }, run);
  await persist(context, run, (it) =>
    it.unsettledOn !== undefined && it.running === null && isSameRun(it.last, run.claim)
      ? settled(it, context.clock.wallTime())
      : it,
  );
}

/** An attempt that outlasts the run of its job has events of its own, unless its VM is gone. */
function isLeftToSummary(context: ScheduleContext, run: Run): boolean {
  if (context.storage.vm(run.view.vm)?.lifecycle !== 'ready') return true;
  const current = currentOf(context, run);
  return current !== undefined && isSummarised(current, run.claim.startedAt);
}

/** The run of a job sweeps once, when it ends. One that is long overdue cannot be relied on to end. */
function isSweptByJob(context: ScheduleContext, run: Run): boolean {
  const current = currentOf(context, run);
  return current?.job?.isQueued === true && isSummarised(current, run.claim.startedAt);
}

function currentOf(context: ScheduleContext, { view, schedule }: Run): Schedule | undefined {
  const all = readSchedules(context, [view.vm]);
  return all.find((it) => it.schedule.name === schedule.name)?.schedule;
}

function reportedOf({ schedule, claim }: Run): BackupOrder['reported'] {
  if (isSummarised(schedule, claim.startedAt)) return 'both';
  const recent = runInSamePeriod(schedule, claim, periodMinutes.event);
  if (recent === null) return undefined;
  return recent.backup === null ? 'failure' : 'success';
}

async function attempt(context: ScheduleContext, run: Run): Promise<void> {
  const { view, schedule, claim } = run;
  const { name, repository: directory, repositoryId, keyFile = null } = schedule;
  // What a failed run has left may be what fills the repository.
  if (schedule.last?.backup === null && !isSweptByJob(context, run))
    await cleanUp(context, addressOf(schedule));
  if (run.isStopped()) return;
  const reported = reportedOf(run);
  let made: MadeBackup;
  try {
    const order = {
      vm: view.vm,
      directory,
      repositoryId,
      keyFile,
      // A backup without a schedule displaces none of the schedule's.
      schedule: claim.startedAt < (schedule.extraUntil ?? 0) ? null : name,
      user: null,
      skipUnreadable: true,
      isFrequent: isFrequent(schedule),
    };
    made = await context
      .runBackup(reported === undefined ? order : { ...order, reported })
      .done.finally(run.onBackupEnded);
  } catch (error) {
    const { code, message, subjects } = asHoldfastError(error);
    const text = `The backup of VM ${view.name} to ${directory} failed: ${message}`;
    if (reported === 'both')
      context.emit('backup.failed', text, view, { schedule: name, code }, subjects);
    await record(context, run, { ...claim, backup: null, error: message });
    // The retry needs the space of the backups that the run has removed so far.
    if (code === 'disk-full' && isSweptByJob(context, run))
      await cleanUp(context, addressOf(schedule));
    return;
  }
  const backup = made.id;
  await record(context, run, { ...claim, backup, error: null });
  const errors: string[] = [];
  for (const [what, step] of Object.entries(followUps(context, run, made))) {
    const current = currentOf(context, run);
    if (current?.repositoryId !== repositoryId || current.paused !== undefined || run.isStopped())
      return;
    try {
      await step(current);
    } catch (error) {
      errors.push(`${what} failed: ${asHoldfastError(error).message}`);
      const result = { ...claim, backup, error: errors.join('. ') };
      await record(
        context,
        run,
        prunings.includes(what) ? { ...result, pruneFailed: true } : result,
      );
    }
  }
}

/** They are the last steps, so no later failure replaces their result. */
const prunings = ['Pruning the copies', 'Pruning'];

/** The steps after a good backup, in order. Each gets the schedule as it is by then. The checks come before the pruning,
 * which spares what their failure makes precious. */
function followUps(
  context: ScheduleContext,
  run: Run,
  made: MadeBackup,
): Record<string, (current: Schedule) => Promise<void>> {
  const subject = { vm: run.view.vm, backup: made.id, startedAt: run.claim.startedAt };
  let copy: string | undefined;
  let copiedTo: string | undefined;
  return {
    Verifying: (current) => run.checks.runIfDue('verify', current, subject),
    Testing: (current) => run.checks.runIfDue('test', current, subject),
    async Copying(schedule) {
      if (schedule.copyTo === undefined) return;
      const [from, to] = [addressOf(schedule), { path: schedule.copyTo }];
      const isRoutine = reportedOf(run) !== undefined;
      copy = await run.copies.run({
        ...run,
        emit: context.emit,
        schedule,
        from,
        to,
        backup: made.id,
        isRoutine,
      });
      copiedTo = to.path;
    },
    async 'Pruning the copies'({ copyTo: path, keep, copyKeep = keep }) {
      if (path && copy) await prune(context, run, { ...made, id: copy }, { path }, [copyKeep]);
    },
    Pruning(current) {
      const { keep, copyTo, copyKeep = keep } = current;
      // While copying fails, the originals stand in for the copies. Keeping all of them would fill the repository.
      const retentions = copyTo === copiedTo ? [keep] : [keep, copyKeep];
      return prune(context, run, made, addressOf(current), retentions);
    },
  };
}

function addressOf({ repository: path, repositoryId: id, keyFile }: Schedule): RepositoryAddress {
  return { path, id, ...(keyFile === undefined ? {} : { keyFile }) };
}

function record(context: ScheduleContext, run: Run, result: RunResult): Promise<void> {
  return persist(context, run, (it) => finished(it, result));
}

async function persist(
  context: ScheduleContext,
  run: Run,
  edit: (current: Schedule) => Schedule,
): Promise<void> {
  const { view, schedule } = run;
  while (!run.isStopped() && context.storage.vm(view.vm) !== null) {
    try {
      await changeSchedule(context, view.vm, schedule.name, (it) => it && edit(it));
      return;
    } catch (error) {
      if (isError(error, 'unknown-vm')) return;
      await pause(context.clock, recordAgainAfterMs);
    }
  }
}

/** Removes what interrupted backups and prunes have left. No run fails for it: the hosts may not be allowed to delete. */
async function cleanUp(context: ScheduleContext, at: RepositoryAddress): Promise<void> {
  try {
    await requireRepositories(context).prune(at, []).done;
  } catch (error) {
    context.log.info(`${at.path} was not cleaned up: ${asHoldfastError(error).message}`);
  }
}

/** A backup stays if any of the retentions keeps it. An undefined one keeps all. */
async function prune(
  context: ScheduleContext,
  run: Run,
  made: MadeBackup,
  at: RepositoryAddress,
  retentions: readonly (Retention | undefined)[],
): Promise<void> {
  const { view } = run;
  const { name } = run.schedule;
  if (runInSamePeriod(run.schedule, run.claim, periodMinutes.prune)?.error === null) return;
  const recent = runInSamePeriod(run.schedule, run.claim, periodMinutes.event);
  try {
    const expired = retentions.every((keep) => keep !== undefined)
      ? await expiredIn(context, run, made, at, retentions)
      : [];
    const scope = isSweptByJob(context, run) ? 'withdraw' : undefined;
    if (expired.length === 0) return scope ? undefined : await cleanUp(context, at);
    const {
      freedBytes,
      locked = [],
      pinned = [],
    } = await requireRepositories(context).prune(at, expired, scope).done;
    const removed = expired.length - locked.length - pinned.length;
    if (removed === 0 || recent !== null) return;
    const count = counted(removed, 'backup');
    const text = `Schedule ${name} removed ${count} of VM ${view.name} from ${at.path}`;
    context.emit('backup.pruned', text, view, { schedule: name, removed, freedBytes });
  } catch (cause) {
    const { code, message, subjects } = asHoldfastError(cause);
    const text = `Schedule ${name} of VM ${view.name} could not prune ${at.path}: ${message}`;
    if (!run.isStopped() && recent?.pruneFailed !== true)
      context.emit('backup.pruneFailed', text, view, { schedule: name, code }, subjects);
    throw cause;
  }
}

async function expiredIn(
  context: ScheduleContext,
  { view, schedule }: Run,
  made: MadeBackup,
  at: RepositoryAddress,
  retentions: readonly Retention[],
): Promise<string[]> {
  const { backups } = await requireRepositories(context).list(at, { vm: view.vm });
  // The last backup that is known to boot stays, whichever schedule has made it. Its copies have the same time.
  const hasTests = readSchedules(context, [view.vm]).some((it) => it.schedule.test !== undefined);
  const tested = hasTests ? readStatuses(context, [view.vm]).get(view.vm)?.tested : null;
  const newest = backups.find(({ id }) => id === made.id);
  const isRemoved = isGone.bind(null, context);
  const inherited = new Set(
    hasTests && !tested ? [] : inheritedBackups(backups, newest, { isRemoved }),
  );
  const own = backups
    .filter((it) => (it.cluster === newest?.cluster && it.vm === view.vm) || inherited.has(it))
    .filter((it) => it.schedule === schedule.name);
  // Backups that only a fast clock orders must not displace the new one, or any other.
  const upToNew = own.slice(0, own.findIndex(({ id }) => id === made.id) + 1);
  const { zone } = parseCalendar(schedule.calendar);
  const byEach = retentions.map((keep) => new Set(expiredBackups(upToNew, keep, zone)));
  const expired = upToNew.filter((one) => byEach.every((set) => set.has(one)));
  return expired.filter(({ createdAt }) => createdAt !== tested?.createdAt).map(({ id }) => id);
}
