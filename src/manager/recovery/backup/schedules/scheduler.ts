// Starts the backups that are due, and reports those that are missed or were interrupted. Each host has one scheduler,
// which has no timer while the cluster has no schedule and no job. See docs/internals/protocols/backup-schedules.md.

import { isSummarised, settled } from '../../../../model/backup/job.ts';
import {
  claimed,
  finished,
  interruption,
  isDue,
  isSameRun,
  planFrom,
  type Schedule,
  type ScheduledRun,
  scheduleService,
  unreportedMiss,
  wasPlannedByFastClock,
} from '../../../../model/backup/schedule.ts';
import { utcText } from '../../../../model/calendar/local-time.ts';
import type { VmId } from '../../../../model/ids.ts';
import { sameJson } from '../../../../model/json.ts';
import type { Job } from '../../../../ports/jobs.ts';
import { filterOf, forEachOf, type Work } from '../../../../ports/slices.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { compareTexts } from '../../../name-order.ts';
import {
  changeSchedule,
  ownSchedules,
  type VmSchedule,
} from '../../../services/records/backup-schedules.ts';
import { JobSlots } from '../jobs/job-slots.ts';
import type { JobSummaries } from '../jobs/job-summaries.ts';
import { JobSweeps } from '../jobs/job-sweeps.ts';
import { Agenda } from './agenda.ts';
import { ScheduledChecks } from './checks.ts';
import type { ScheduleContext } from './context.ts';
import { obstacleOf, type Roster, rosterOf } from './duty.ts';
import { carryOut } from './run.ts';
import { ScheduledCopies } from './scheduled-copies.ts';

/** The wall clock may step, so it is polled. */
const pollIntervalMs = 5000;
/** A change of the schedules is acted upon this soon. */
const wakeAfterMs = 250;
/** A host that has just started does not know yet where the VMs run. */
const settleMs = 10_000;
/** How long a host is on duty for a VM before it gives up the run of another host. */
const interruptedAfterMs = 60_000;
const backupsAtOnce = 2;

export class Scheduler {
  readonly #context: ScheduleContext;
  readonly #agenda: Agenda;
  readonly #copies: ScheduledCopies;
  readonly #checks: ScheduledChecks;
  readonly #slots: JobSlots;
  readonly #summaries: JobSummaries;
  readonly #sweeps: JobSweeps;
  /** VMs of which this host is changing the schedules or making a backup. */
  readonly #busy = new Set<VmId>();
  /** Those that count against `backupsAtOnce`. One that only waits to record its result must not hold up others. */
  readonly #backingUp = new Set<VmId>();
  /** Claims that may have been committed although they failed, by VM and schedule. Their backups have not begun. */
  readonly #unconfirmed = new Map<string, ScheduledRun>();
  /** Since when this host has been on duty beside the run of another, by VM and run. */
  #foreignSinceMs = new Map<string, number>();
  readonly #job: Job;

  constructor(context: ScheduleContext, summaries: JobSummaries) {
    this.#context = context;
    this.#agenda = new Agenda(context);
    this.#copies = new ScheduledCopies(context);
    this.#checks = new ScheduledChecks(context);
    this.#slots = new JobSlots(context, () => this.#wake());
    this.#summaries = summaries;
    this.#sweeps = new JobSweeps(context);
    this.#job = context.jobs.add('backup-schedules', {
      intervalMs: pollIntervalMs,
      run: (job) => job.inSlices(this.#review()),
    });
  }

  start(): void {
    const context = this.#context;
    context.storage.watchMetadata(scheduleService, (vms) => {
      this.#slots.noteChanged(vms);
      this.#wake();
    });
    const hasJobs = (): boolean => context.settings.all('backupJob').size > 0;
    context.settings.onChange(() => {
      this.#agenda.reset();
      if (hasJobs()) this.#wake();
    });
    if (hasJobs() || ownSchedules(context).length > 0) this.#wake();
  }

  #wake(): void {
    if (this.#job.isStopped) this.#job.start(wakeAfterMs);
    else this.#job.wake(wakeAfterMs);
  }

  /** A job may cover thousands of VMs. What has changed meanwhile is safe, because each step is a compare-and-swap. */
  *#review(): Work<unknown> {
    const { clock, upSinceMs, jobs } = this.#context;
    const roster = rosterOf(this.#context);
    const survey = yield* this.#agenda.review(roster);
    const isSettled = clock.now() - upSinceMs() >= settleMs;
    if (!isSettled || survey?.isEmpty) this.#agenda.reset();
    if (isSettled && survey !== null && !jobs.skipsOptionalWork) this.#sweeps.visit(survey.jobs);
    if (survey?.isEmpty) return 'idle';
    if (isSettled) {
      yield* this.#visit(this.#agenda.schedules(), roster);
      if (survey !== null) this.#summaries.visit(survey.jobs);
    }
    return undefined;
  }

  *#visit(all: readonly VmSchedule[], { hostFor }: Roster): Work<void> {
    const { storage, clock, self } = this.#context;
    const now = clock.wallTime();
    const pending = (yield* filterOf(all, ({ schedule }) => needsStep(schedule, now))).sort(inTurn);
    const foreignBefore = this.#foreignSinceMs;
    this.#foreignSinceMs = new Map();
    yield* forEachOf(pending, ({ vm, schedule }) => {
      if (this.#isQueued(vm, schedule, now)) return;
      void this.#job.attempt(vm, () => {
        const view = storage.vm(vm);
        if (view === null || view.spec.standby !== undefined || hostFor(view) !== self) return;
        return this.#step(view, schedule, foreignBefore);
      });
    });
  }

  /** Whether the VM only waits for a slot, for which another VM of its job is asking. */
  #isQueued(vm: VmId, schedule: Schedule, now: number): boolean {
    const { job, running, unsettledOn } = schedule;
    if (job === undefined || running !== null || unsettledOn !== undefined) return false;
    return !wasPlannedByFastClock(schedule, now) && this.#slots.isBehind(job.name, vm);
  }

  async #step(view: VmView, schedule: Schedule, foreign: Map<string, number>): Promise<void> {
    const { clock, self } = this.#context;
    const now = clock.wallTime();
    const { running } = schedule;
    if (wasPlannedByFastClock(schedule, now)) {
      await this.#replace(view, schedule, { ...schedule, ...planFrom(schedule, now) });
      return;
    }
    const obstacle = this.#obstacle(view, schedule);
    const missed = schedule.job ? null : unreportedMiss(schedule, now);
    if (missed !== null) return this.#reportMiss(view, schedule, missed, obstacle);
    if (running === null) {
      if (schedule.unsettledOn !== undefined) return this.#settleAbandoned(view, schedule, foreign);
      if (obstacle !== null || !this.#hasSlot(view, schedule)) return;
      return this.#claimAndRun(view, schedule);
    }
    if (running.host !== self) {
      if (!this.#hasOutlasted(view, running, foreign)) return;
    } else if (this.#busy.has(view.vm)) {
      return;
    } else if (isSameRun(this.#unconfirmed.get(keyOf(view, schedule)) ?? null, running)) {
      return this.#occupy(view, () => this.#run(view, schedule, running));
    }
    return this.#reportInterruption(view, schedule, running);
  }

  #hasOutlasted({ vm }: VmView, run: ScheduledRun, foreign: Map<string, number>): boolean {
    const nowMs = this.#context.clock.now();
    const key = `${vm} ${run.host} ${run.startedAt}`;
    const sinceMs = foreign.get(key) ?? nowMs;
    this.#foreignSinceMs.set(key, sinceMs);
    return nowMs - sinceMs >= interruptedAfterMs;
  }

  /** The backup of a job has its result, but its host has not reported the end of the steps after it. */
  async #settleAbandoned(view: VmView, schedule: Schedule, foreign: Map<string, number>) {
    const { self, clock } = this.#context;
    const { last } = schedule;
    const isForeign = last !== null && last.host !== self;
    if (isForeign ? !this.#hasOutlasted(view, last, foreign) : this.#busy.has(view.vm)) return;
    await this.#replace(view, schedule, settled(schedule, clock.wallTime()));
  }

  #hasSlot({ vm }: VmView, { job, nextAt: dueAt, last }: Schedule): boolean {
    const request = { host: this.#context.self, vm, dueAt, lastAt: last?.startedAt ?? null };
    return job === undefined || this.#slots.has({ job: job.name, ...request });
  }

  #obstacle(view: VmView, { running }: Schedule): string | null {
    if (running !== null) return `its previous run on ${running.host} has not ended`;
    // A backup may have caused the crashes. The run that the last crash has interrupted is still reported.
    if (this.#context.jobs.skipsOptionalWork)
      return `the daemon of ${this.#context.self} has crashed repeatedly`;
    if (this.#busy.has(view.vm)) return 'another run of a schedule of the VM has not ended';
    if (this.#backingUp.size >= backupsAtOnce)
      return `${this.#context.self} is busy with other backups`;
    return obstacleOf(this.#context, view);
  }

  /** Resolves with false if the schedule has changed meanwhile. */
  #replace({ vm }: VmView, seen: Schedule, next: Schedule): Promise<boolean> {
    return changeSchedule(this.#context, vm, seen.name, (it) => (sameJson(it, seen) ? next : it));
  }

  async #occupy({ vm }: VmView, work: () => Promise<void>): Promise<void> {
    this.#busy.add(vm);
    this.#backingUp.add(vm);
    try {
      await work();
    } finally {
      this.#busy.delete(vm);
      this.#backingUp.delete(vm);
    }
  }

  #claimAndRun(view: VmView, schedule: Schedule): Promise<void> {
    const { self, storage, clock } = this.#context;
    return this.#occupy(view, async () => {
      const { holder } = view.lock;
      const isForeign = holder !== null && holder !== self;
      if (isForeign && (await storage.lockStatus(view.vm)).remainingMs > 0) return;
      const claim = { host: self, startedAt: Math.max(clock.wallTime(), schedule.nextAt) };
      this.#unconfirmed.set(keyOf(view, schedule), claim);
      if (await this.#replace(view, schedule, claimed(schedule, claim))) {
        await this.#run(view, schedule, claim);
      }
    });
  }

  async #run(view: VmView, schedule: Schedule, claim: ScheduledRun): Promise<void> {
    this.#unconfirmed.delete(keyOf(view, schedule));
    if (schedule.job) this.#slots.claimed(schedule.job.name, view.vm);
    if (this.#context.isStopping()) return;
    await carryOut(this.#context, {
      view,
      schedule,
      claim,
      copies: this.#copies,
      checks: this.#checks,
      isStopped: this.#context.isStopping,
      onBackupEnded: () => this.#backingUp.delete(view.vm),
    });
    this.#wake();
  }

  async #reportMiss(view: VmView, schedule: Schedule, dueAt: number, obstacle: string | null) {
    const { clock, emit } = this.#context;
    if (!(await this.#replace(view, schedule, { ...schedule, missedAt: clock.wallTime() }))) return;
    const missed = `Schedule ${schedule.name} of VM ${view.name} missed its backup of ${utcText(dueAt)}`;
    const text = obstacle === null ? `${missed}, and catches up now` : `${missed}: ${obstacle}`;
    emit('backup.missed', text, view, { schedule: schedule.name, dueAt });
  }

  async #reportInterruption(view: VmView, schedule: Schedule, run: ScheduledRun): Promise<void> {
    const ended = finished(schedule, interruption(run));
    const next = schedule.job ? settled(ended, this.#context.clock.wallTime()) : ended;
    if (!(await this.#replace(view, schedule, next)) || isSummarised(schedule, run.startedAt))
      return;
    const text = `The backup of VM ${view.name} by schedule ${schedule.name} was interrupted on ${run.host}`;
    this.#context.emit('backup.failed', text, view, { schedule: schedule.name }, []);
  }
}

const needsStep = (schedule: Schedule, now: number): boolean =>
  isDue(schedule, now) ||
  schedule.running !== null ||
  schedule.unsettledOn !== undefined ||
  wasPlannedByFastClock(schedule, now);

/** Of those with the same due time, the schedules of single VMs go first, and jobs take turns. */
function inTurn(a: VmSchedule, b: VmSchedule): number {
  const rank = ({ vm, schedule }: VmSchedule): string => (schedule.job ? vm : '');
  return a.schedule.nextAt - b.schedule.nextAt || compareTexts(rank(a), rank(b));
}

const keyOf = ({ vm }: VmView, { name }: Schedule): string => `${vm} ${name}`;
