// `backup schedule set|list|run|remove`. Any host that reaches the VM's record can change its schedules.

import type { ScheduleSettings } from '../../../../model/backup/schedule.ts';
import { planFrom, type Schedule, scheduleLimits } from '../../../../model/backup/schedule.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import { action, advise } from '../../../../model/facts/action.ts';
import { changeReport, changesOf, type Values } from '../../../../model/monitoring/changes.ts';
import type { BackupScheduleBody } from '../../../../schema/backup/schedules.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { compareTexts } from '../../../name-order.ts';
import type { Forwarding } from '../../../services/forward/forwarding.ts';
import {
  changeSchedule,
  infoOf,
  ownSchedules,
  scheduleInfos,
} from '../../../services/records/backup-schedules.ts';
import type { ScheduleInfo } from '../../../services/records/schedule-info.ts';
import { assertAccessible } from '../../../services/vm/in-use.ts';
import { JobSummaries } from '../jobs/job-summaries.ts';
import { BackupJobs } from '../jobs/jobs.ts';
import type { ScheduleContext } from './context.ts';
import { responsibility } from './duty.ts';
import { Scheduler } from './scheduler.ts';
import { assertKeepsEncryption, checkSettings, openRepository } from './settings.ts';

export function createScheduling(context: ScheduleContext, { routed }: Forwarding) {
  const summaries = new JobSummaries(context);
  new Scheduler(context, summaries).start();
  const schedules = new Schedules(context);
  return {
    backupSchedules: {
      list: schedules.list.bind(schedules),
      /** Those for which this host is on duty. */
      own: () => scheduleInfos(context, responsibility(context)),
      set: routed('setSchedule', schedules.set.bind(schedules)),
      run: routed('runSchedule', schedules.run.bind(schedules)),
      setPaused: routed('pauseSchedule', schedules.setPaused.bind(schedules)),
      remove: routed('removeSchedule', schedules.remove.bind(schedules)),
    },
    backupJobs: new BackupJobs(context, summaries),
  };
}

class Schedules {
  readonly #context: ScheduleContext;

  constructor(context: ScheduleContext) {
    this.#context = context;
  }

  /** By VM name, then by name. */
  async list(nameOrId?: string): Promise<readonly ScheduleInfo[]> {
    await this.#context.storage.caughtUp();
    if (nameOrId !== undefined) {
      const view = this.#context.views.find(nameOrId);
      return this.#of(view).map((it) => infoOf(this.#context, view, it));
    }
    const all = scheduleInfos(this.#context);
    return all.sort((a, b) => compareTexts(a.vmName, b.vmName));
  }

  /** Creates or replaces the schedule. A directory that is new to the cluster becomes a repository if it is missing or empty. */
  async set(nameOrId: string, name: string, request: BackupScheduleBody): Promise<ScheduleInfo> {
    const { clock, emit } = this.#context;
    const { newRepository, unencrypted, ...settings } = request;
    checkSettings(this.#context, name, settings);
    const view = await this.#find(nameOrId);
    assertAccessible(view);
    assertRoom(view, name, this.#of(view));
    const { repository: path, calendar } = settings;
    const before = this.#of(view).find((it) => it.name === name);
    if (before && !unencrypted) assertKeepsEncryption(this.#context, before, settings);
    const repositoryId = await openRepository(this.#context, settings, newRepository);
    const info = await this.#change(view, name, (current, all) => {
      assertRoom(view, name, all);
      const { running = null, last = null, paused } = current ?? {};
      const same = current?.repositoryId === repositoryId ? current : null;
      const { lastSuccessAt = null, checkedAt } = same ?? {};
      const { nextAt, plannedAt, missedAt } =
        current?.calendar === calendar ? current : planFrom(settings, clock.wallTime());
      const progress = { nextAt, plannedAt, missedAt, running, last, lastSuccessAt };
      return {
        name,
        ...settings,
        repositoryId,
        ...progress,
        ...(paused === undefined ? {} : { paused }),
        ...(checkedAt && { checkedAt }),
      };
    });
    const { text, details } = changeReport(
      `Schedule ${name} backs up VM ${view.name} to ${path}: ${calendar}`,
      before ? changesOf(recordedValues(before), recordedValues(settings)) : [],
    );
    emit('backup.scheduleSet', text, view, { schedule: name, ...details });
    return info;
  }

  /** Makes a run due now. */
  async run(nameOrId: string, name: string): Promise<ScheduleInfo> {
    const view = await this.#find(nameOrId);
    const now = this.#context.clock.wallTime();
    return this.#change(view, name, (current) => {
      if (current === null) throw unknownSchedule(view, name);
      if (current.paused !== undefined) {
        throw new HoldfastError(
          'conflict',
          `Schedule ${name} of VM ${view.name} is paused: ${current.paused}`,
          {
            hint: advise`Resume it first: ${action('POST /v1/vms/:vm/backup-schedules/:schedule/resume', { vm: view.name, schedule: name })}.`,
          },
        );
      }
      return current.nextAt <= now ? current : { ...current, nextAt: now, plannedAt: now };
    });
  }

  /** A run that has begun goes on, but prunes nothing. Runs that fall into the pause are not made up for. */
  async setPaused(nameOrId: string, name: string, isPaused: boolean): Promise<ScheduleInfo> {
    const { clock, emit } = this.#context;
    const view = await this.#find(nameOrId);
    const info = await this.#change(view, name, (current) => {
      if (current === null) throw unknownSchedule(view, name);
      const { paused, ...active } = current;
      if (isPaused) return { ...active, paused: paused ?? 'a user has paused it' };
      return paused === undefined ? current : { ...active, ...planFrom(active, clock.wallTime()) };
    });
    const text = `Schedule ${name} of VM ${view.name} was ${isPaused ? 'paused' : 'resumed'}`;
    emit('backup.scheduleSet', text, view, { schedule: name });
    return info;
  }

  /** Its backups stay. */
  async remove(nameOrId: string, name: string): Promise<ScheduleInfo> {
    const view = await this.#find(nameOrId);
    const removed = this.#of(view).find((it) => it.name === name);
    if (removed === undefined) throw unknownSchedule(view, name);
    await changeSchedule(this.#context, view.vm, name, () => null);
    const { text, details } = changeReport(
      `Schedule ${name} of VM ${view.name} was removed`,
      changesOf(recordedValues(removed), null),
    );
    this.#context.emit('backup.scheduleRemoved', text, view, { schedule: name, ...details });
    return infoOf(this.#context, view, removed);
  }

  async #find(nameOrId: string): Promise<VmView> {
    const { storage, views } = this.#context;
    await storage.caughtUp();
    return views.find(nameOrId);
  }

  async #change(
    view: VmView,
    name: string,
    edit: (current: Schedule | null, all: readonly Schedule[]) => Schedule,
  ): Promise<ScheduleInfo> {
    let result!: Schedule;
    await changeSchedule(this.#context, view.vm, name, (...now) => (result = edit(...now)));
    return infoOf(this.#context, view, result);
  }

  #of({ vm }: VmView): Schedule[] {
    return ownSchedules(this.#context, [vm]).map(({ schedule }) => schedule);
  }
}

/** A promotion may have given the VM more, for the jobs that had covered it. */
function assertRoom(view: VmView, name: string, all: readonly Schedule[]): void {
  const { maxPerVm } = scheduleLimits;
  if (all.length < maxPerVm || all.some((it) => it.name === name)) return;
  const text = `VM ${view.name} has ${maxPerVm} backup schedules, which is the limit`;
  const hint = advise`Change or remove one: ${action('GET /v1/backup-schedules', { query: { vm: view.name } })}.`;
  throw new HoldfastError('no-capacity', text, { hint });
}

function unknownSchedule(view: VmView, name: string): HoldfastError {
  const hint = advise`Run ${action('GET /v1/backup-schedules', { query: { vm: view.name } })} to see its schedules.`;
  const text = `VM ${view.name} has no backup schedule ${name}`;
  return new HoldfastError('unknown-object', text, { hint });
}

function recordedValues(settings: ScheduleSettings): Values {
  const { calendar, repository, keep, copyTo, copyKeep, copyUnencrypted, verify, test } = settings;
  return { calendar, repository, keep, copyTo, copyKeep, copyUnencrypted, verify, test };
}
