// The runner of background work. A job has a name, runs once at a time, sleeps while it has no work, and backs off after
// a failure. An exception fails only its job, or only one VM's part of the job. The store, the leases and HA do not use it.

import type { VmId } from '../model/ids.ts';
import type { HostFaults } from '../model/monitoring/host-faults.ts';
import { backoffMs } from '../model/primitives/backoff.ts';
import { atTick, type Clock, type Timer } from './clock.ts';
import { JobFailures, type JobFailuresOptions } from './job-failures.ts';
import { inSlices, type Work } from './slices.ts';

const backoff = { minMs: 250, maxMs: 30_000 };
/** Failing jobs travel in each heartbeat. */
const maxReported = 3;

type Stop = () => void | Promise<void>;

export interface JobSpec {
  /** If it returns or resolves with `idle`, the job sleeps until it is woken. */
  readonly run: (job: Job) => unknown;
  /** The pause before each run. */
  readonly intervalMs: number | (() => number);
  /** The job shares its wake-ups with other periodic work; see `atTick`. */
  readonly atTick?: boolean;
  /** Asked before each pause. If it is false, the job sleeps until it is woken, and has no timer. */
  readonly isWanted?: () => boolean;
  /** Errors of hosts, devices and guests are expected, and lead to a back-off only up to `maxBackoffMs`. */
  readonly mayFail?: boolean;
  readonly maxBackoffMs?: number;
  /** The job does not run after a crash loop. */
  readonly isOptional?: boolean;
  /** The VM, if each has a job of this name. */
  readonly vm?: VmId;
}

export class Jobs {
  readonly clock: Clock;
  readonly failures: JobFailures;
  readonly skipsOptionalWork: boolean;
  /** The jobs that may have a timer. */
  readonly active = new Set<Job>();
  readonly #stops = new Set<Stop>();
  isStopped = false;

  constructor(options: JobFailuresOptions & { readonly skipsOptionalWork?: boolean | undefined }) {
    this.clock = options.clock;
    this.failures = new JobFailures(options);
    this.skipsOptionalWork = options.skipsOptionalWork === true;
  }

  /** The job does nothing before its `start`. */
  add(name: string, spec: JobSpec): Job {
    return new Job(this, name, spec);
  }

  start(name: string, spec: JobSpec, first?: number | 'now'): Job {
    return this.add(name, spec).start(first);
  }

  /** One job for each key, which exists only until it sleeps. Returns the function that wakes a key's job. */
  addEach<Key>(name: string, specOf: (key: Key) => JobSpec): (key: Key) => void {
    const jobs = new Map<Key, Job>();
    return (key) => {
      const known = jobs.get(key);
      if (known !== undefined) return known.wake();
      const job = new Job(this, name, specOf(key), () => jobs.delete(key));
      jobs.set(key, job);
      job.start();
    };
  }

  /** For a single call, which is left out once the jobs have stopped. What repeats is a job. */
  after(ms: number, callback: () => unknown): Timer {
    const run = (job: Job) => (void job.contain('', callback), 'idle');
    const job = new Job(this, 'timer', { intervalMs: ms, run }).start();
    return { cancel: () => job.stop() };
  }

  /** Like `after`, for a step of one VM that must not be lost: if it throws, it is repeated with a back-off. */
  afterUntilDone(name: string, vm: VmId, ms: number, step: () => void): Timer {
    const job = this.start(name, { vm, intervalMs: ms, run: () => (step(), 'idle') });
    return { cancel: () => job.stop() };
  }

  /** Keeps a listener's exceptions from its caller and from the other listeners. */
  listener<Args extends unknown[]>(name: string, listener: (...args: Args) => unknown) {
    return (...args: Args): void => void this.failures.contain(name, '', () => listener(...args));
  }

  /** Adds what the status is to say about this host's jobs. */
  withFaults(faults: HostFaults | null): HostFaults | null {
    const failingJobs = this.failures.failing().slice(0, maxReported);
    if (failingJobs.length > 0) faults = { ...faults, failingJobs };
    return this.skipsOptionalWork ? { ...faults, skipsOptionalWork: true } : faults;
  }

  /** Ends other work with the jobs. Returns a function that removes the callback. */
  onStop(stop: Stop): () => void {
    this.#stops.add(stop);
    return () => void this.#stops.delete(stop);
  }

  /** For good. It waits for the callbacks of `onStop`, but not for runs that are under way. */
  async stop(): Promise<void> {
    if (this.isStopped) return;
    this.isStopped = true;
    for (const job of this.active) job.stop();
    await Promise.all([...this.#stops].map(async (stop) => stop()));
  }
}

export class Job {
  readonly #jobs: Jobs;
  readonly #name: string;
  readonly #spec: JobSpec;
  readonly #onSleep: (() => void) | undefined;
  #isStarted = false;
  #next: { readonly timer: Timer; readonly atMs: number } | null = null;
  /** `wokenMs` is the shortest pause that a `wake` during this run has asked for. */
  #run: { isWoken: boolean; wokenMs?: number } | null = null;
  #backoffs = 0;

  constructor(jobs: Jobs, name: string, spec: JobSpec, onSleep?: () => void) {
    this.#jobs = jobs;
    this.#name = name;
    this.#spec = spec;
    this.#onSleep = onSleep;
  }

  get isStopped(): boolean {
    return !this.#isStarted || this.#jobs.isStopped;
  }

  /** Also starts a job over, without waiting for its present run. `now` runs it before this returns. */
  start(first?: number | 'now'): this {
    this.stop();
    this.#isStarted = !(this.#spec.isOptional && this.#jobs.skipsOptionalWork);
    if (first !== 'now') this.wake(first);
    else if (!this.isStopped) this.#begin();
    return this;
  }

  stop(): void {
    this.#next?.timer.cancel();
    [this.#isStarted, this.#next, this.#run, this.#backoffs] = [false, null, null, 0];
    this.#jobs.active.delete(this);
  }

  /** Asks for a run after the job's interval, or after `delayMs`. It postpones no run, and shortens no back-off. */
  wake(delayMs?: number): void {
    if (this.isStopped) return;
    if (this.#run !== null) {
      this.#run.isWoken = true;
      if (delayMs !== undefined)
        this.#run.wokenMs = Math.min(delayMs, this.#run.wokenMs ?? delayMs);
    } else if (this.#next === null) this.#schedule(delayMs);
    else if (
      this.#backoffs === 0 &&
      this.#jobs.clock.now() + (delayMs ?? Infinity) < this.#next.atMs
    )
      this.#schedule(delayMs);
  }

  /** Does the part of a run that concerns one VM, or another subject. A failure gives undefined, and the run goes on. */
  contain<Result>(subject: string, work: () => Result) {
    return this.#jobs.failures.contain(this.#name, subject, work);
  }

  /** Like `contain`, for work that may fail; see `JobSpec.mayFail`. */
  attempt<Result>(subject: string, work: () => Result) {
    return this.#jobs.failures.contain(this.#name, subject, work, true);
  }

  /** Like `inSlices`, but a stopped job gets no further slice. */
  inSlices<Result>(work: Work<Result>): Promise<Result | undefined> {
    return inSlices(this.#jobs.clock, this.#untilStopped(work));
  }

  *#untilStopped<Result>(work: Work<Result>): Work<Result | undefined> {
    for (; !this.isStopped; yield) {
      const step = work.next();
      if (step.done === true) return step.value;
    }
    return undefined;
  }

  #schedule(delayMs: number | undefined): void {
    const { clock, failures, active } = this.#jobs;
    const { intervalMs, isWanted, maxBackoffMs: maxMs = backoff.maxMs, vm = '' } = this.#spec;
    let pauseMs = backoff.maxMs;
    try {
      if (isWanted?.() === false) return this.#next === null ? this.#sleep() : undefined;
      pauseMs = delayMs ?? (typeof intervalMs === 'number' ? intervalMs : intervalMs());
    } catch (error) {
      failures.note(this.#name, vm, error);
    }
    const minMs = Math.max(pauseMs, backoff.minMs);
    if (this.#backoffs > 0) pauseMs = Math.max(minMs, backoffMs({ minMs, maxMs }, this.#backoffs));
    const begin = (): void => this.#begin();
    const isShared = this.#spec.atTick && delayMs === undefined && this.#backoffs === 0;
    this.#next?.timer.cancel();
    const timer = isShared ? atTick(clock, pauseMs, begin) : clock.after(pauseMs, begin);
    this.#next = { timer, atMs: clock.now() + pauseMs };
    active.add(this);
  }

  #begin(): void {
    const { failures } = this.#jobs;
    const { mayFail, maxBackoffMs, vm = '' } = this.#spec;
    const run: { isWoken: boolean; wokenMs?: number } = { isWoken: false };
    [this.#next, this.#run] = [null, run];
    const end = (isIdle: boolean, mustBackOff: boolean): void => {
      if (this.#run !== run || this.isStopped) return;
      this.#run = null;
      this.#backoffs = mustBackOff ? this.#backoffs + 1 : 0;
      if (isIdle && !run.isWoken) this.#sleep();
      else this.#schedule(run.wokenMs);
    };
    const succeed = (result: unknown): void => {
      failures.clear(this.#name, vm, mayFail);
      end(result === 'idle', false);
    };
    const fail = (error: unknown): void =>
      end(false, failures.note(this.#name, vm, error, mayFail) || maxBackoffMs !== undefined);
    try {
      const result = this.#spec.run(this);
      if (result instanceof Promise) result.then(succeed, fail);
      else succeed(result);
    } catch (error) {
      fail(error);
    }
  }

  #sleep(): void {
    this.#backoffs = 0;
    this.#jobs.active.delete(this);
    this.#onSleep?.();
  }
}
