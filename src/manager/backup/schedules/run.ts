// One claimed run of a schedule: the backup, its result in the record, and then the pruning.

import { expiredBackups } from '../../../model/backup/retention.ts';
import {
  finished,
  type RunResult,
  type Schedule,
  type ScheduledRun,
} from '../../../model/backup/schedule.ts';
import { asHoldfastError, HoldfastError, isError } from '../../../model/errors.ts';
import { pause } from '../../../ports/clock.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { requireRepositories } from '../create/backup-job.ts';
import type { MadeBackup, ScheduleContext } from './context.ts';
import { changeSchedule, readSchedules } from './records.ts';

const recordAgainAfterMs = 5000;

export interface Run {
  readonly view: VmView;
  readonly schedule: Schedule;
  readonly claim: ScheduledRun;
  readonly isStopped: () => boolean;
  readonly onBackupEnded: () => void;
}

/** Never rejects. */
export async function carryOut(context: ScheduleContext, run: Run): Promise<void> {
  const { view, schedule, claim } = run;
  const { name, repository: directory, repositoryId, keyFile = null } = schedule;
  let made: MadeBackup;
  try {
    const order = { vm: view.vm, directory, repositoryId, keyFile, schedule: name, user: null };
    made = await context.runBackup(order).done.finally(run.onBackupEnded);
  } catch (error) {
    return record(context, run, { ...claim, backup: null, error: asHoldfastError(error).message });
  }
  const backup = made.id;
  await record(context, run, { ...claim, backup, error: null });
  try {
    await prune(context, run, made);
  } catch (cause) {
    if (run.isStopped()) return;
    const { code, message } = asHoldfastError(cause);
    const text = `Schedule ${name} of VM ${view.name} could not prune ${directory}: ${message}`;
    context.emit('backup.pruneFailed', text, view, { schedule: name, code });
    await record(context, run, { ...claim, backup, error: `Pruning failed: ${message}` });
  }
}

async function record(context: ScheduleContext, run: Run, result: RunResult): Promise<void> {
  const { view, schedule } = run;
  while (!run.isStopped() && context.storage.vm(view.vm) !== null) {
    try {
      await changeSchedule(context, view.vm, schedule.name, (it) => it && finished(it, result));
      return;
    } catch (error) {
      if (isError(error, 'unknown-vm')) return;
      await pause(context.clock, recordAgainAfterMs);
    }
  }
}

/** Applies the retention that the schedule has now: it may have been changed or removed during the backup. */
async function prune(context: ScheduleContext, run: Run, made: MadeBackup): Promise<void> {
  const { view } = run;
  const { name, repository: path, repositoryId: id, keyFile } = run.schedule;
  const current = readSchedules(context, [view.vm]).find((it) => it.schedule.name === name);
  const keep = current?.schedule.repositoryId === id ? current.schedule.keep : undefined;
  if (keep === undefined || run.isStopped()) return;
  const at = { path, id, ...(keyFile === undefined ? {} : { keyFile }) };
  const repositories = requireRepositories(context);
  const { backups } = await repositories.list(at);
  const own = backups.filter(({ vm, schedule }) => vm === view.vm && schedule === name);
  // Backups that a fast clock has dated later must not displace the new one, or any other.
  const upToNew = own.slice(0, own.findIndex((it) => it.id === made.id) + 1);
  const expired = expiredBackups(upToNew, keep).map((it) => it.id);
  if (expired.length === 0) return;
  if (made.missingDisks.length > 0) {
    // The older backups may be all that is left of that disk.
    const text = `the new backup has no ${made.missingDisks.join(', ')}, so the older ones are kept`;
    throw new HoldfastError('inaccessible', text);
  }
  const { freedBytes } = await repositories.prune(at, expired).done;
  const count = expired.length === 1 ? '1 backup' : `${expired.length} backups`;
  const text = `Schedule ${name} removed ${count} of VM ${view.name} from ${path}`;
  context.emit('backup.pruned', text, view, {
    schedule: name,
    removed: expired.length,
    freedBytes,
  });
}
