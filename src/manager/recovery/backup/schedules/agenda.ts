// The schedules for which this host is on duty. Every write of a backup's progress reaches all hosts, so a host reads only
// the VMs that have changed. It surveys all VMs when the jobs or the hosts on duty change, and now and then.

import type { Job } from '../../../../model/backup/job.ts';
import { hasEndedRun } from '../../../../model/backup/job-run.ts';
import type { Schedule } from '../../../../model/backup/schedule.ts';
import type { VmId } from '../../../../model/ids.ts';
import { forEachOf, type Work } from '../../../../ports/slices.ts';
import { type CoveredVms, findCovered, readJobs } from '../../../services/records/backup-jobs.ts';
import {
  ownSchedules,
  type VmSchedule,
  withJobs,
} from '../../../services/records/backup-schedules.ts';
import type { ScheduleContext } from './context.ts';
import type { Roster } from './duty.ts';

/** The time between two surveys grows with the cluster, so that they take the same share of the CPU at any size. */
const surveyMs = { least: 5000, forEachVm: 10 };

export interface Survey {
  readonly jobs: readonly CoveredVms[];
  /** The cluster has no schedule and no job. */
  readonly isEmpty: boolean;
}

export class Agenda {
  readonly #context: ScheduleContext;
  readonly #own = new Map<VmId, Schedule[]>();
  /** Keyed by the job's name: the VMs for which its next or present run still waits. */
  readonly #awaited = new Map<string, Set<VmId>>();
  /** What the last survey went by, and the VMs that have changed since the last review. Null: a survey is due. */
  #basis: {
    readonly roster: string;
    readonly untilMs: number;
    readonly jobs: readonly Job[];
    readonly changed: Set<VmId>;
  } | null = null;

  constructor(context: ScheduleContext) {
    this.#context = context;
    context.storage.watchCatalog((vm) => this.#basis?.changed.add(vm));
  }

  /** Makes the next review a survey. */
  reset(): void {
    this.#basis = null;
  }

  schedules(): VmSchedule[] {
    return [...this.#own].flatMap(([vm, all]) => all.map((schedule) => ({ vm, schedule })));
  }

  /** Brings the agenda up to date. Null: that has needed no survey. */
  *review(roster: Roster): Work<Survey | null> {
    const basis = this.#basis;
    if (basis?.roster !== roster.key || this.#context.clock.now() >= basis.untilMs)
      return yield* this.#survey(roster);
    const vms = [...basis.changed];
    basis.changed.clear();
    const open = [...this.#awaited.values()].filter(({ size }) => size > 0);
    for (const vm of vms) {
      this.#own.delete(vm);
      for (const awaited of open) awaited.delete(vm);
    }
    yield* this.#read(roster, vms, basis.jobs);
    // The summary of a run needs all its VMs.
    return open.some(({ size }) => size === 0) ? yield* this.#survey(roster) : null;
  }

  *#survey(roster: Roster): Work<Survey> {
    const { clock, storage } = this.#context;
    const lastsMs = Math.max(surveyMs.least, storage.vmIds().length * surveyMs.forEachVm);
    const jobs = readJobs(this.#context);
    this.#basis = { roster: roster.key, untilMs: clock.now() + lastsMs, jobs, changed: new Set() };
    this.#own.clear();
    this.#awaited.clear();
    return yield* this.#read(roster, undefined, jobs);
  }

  *#read(roster: Roster, vms: readonly VmId[] | undefined, of: readonly Job[]): Work<Survey> {
    const { storage, self } = this.#context;
    const jobs = yield* findCovered(this.#context, vms, of);
    const all = withJobs(ownSchedules(this.#context, vms), jobs);
    yield* forEachOf(all, ({ vm, schedule }) => {
      const view = storage.vm(vm);
      if (view !== null && roster.hostFor(view) === self)
        this.#own.getOrInsertComputed(vm, () => []).push(schedule);
    });
    for (const { job, members } of jobs) {
      const awaited = this.#awaited.getOrInsertComputed(job.name, () => new Set<VmId>());
      yield* forEachOf(members, (one) => hasEndedRun(job, one) || awaited.add(one.vm));
    }
    return { jobs, isEmpty: all.length === 0 && jobs.length === 0 };
  }
}
