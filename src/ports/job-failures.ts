// Records the failures of background jobs, listeners and message handlers: for the log, the status and the metrics.

import { asHoldfastError, type ErrorCode, isError } from '../model/errors.ts';
import type { FailingJob } from '../model/monitoring/host-faults.ts';
import type { Clock } from './clock.ts';
import type { Log } from './log.ts';

const reportedFailures = 3;
/** Expected errors reach the status only after this time. */
const lastingMs = 5 * 60_000;
/** A success ends a series of unexpected errors only after this time, because another step of the job may have had it. */
const quietMs = 60_000;
/** A job that has not run again, such as that of a removed VM, leaves the status after this time. */
const expiryMs = 10 * 60_000;
/** A job with these errors waits for something that the status shows already, or that is no fault. */
const waiting: readonly ErrorCode[] = [
  'inaccessible',
  'unreachable',
  'lock-held',
  'already-running',
  'storage-unavailable',
  'no-capacity',
  'disk-full',
  'stopped',
];

export interface JobFailuresOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** Null if the subject is no VM. */
  readonly vmName?: (subject: string) => string | null;
}

interface Series {
  readonly isUnexpected: boolean;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  /** Null while the status is not to show it. */
  readonly report: FailingJob | null;
}

type Contained<Result> =
  Result extends Promise<infer Value> ? Promise<Value | undefined> | undefined : Result | undefined;

/** Whether only a mistake in the program explains the error. */
export function isBug(error: unknown): boolean {
  const isMistake = [TypeError, RangeError, ReferenceError].some((kind) => error instanceof kind);
  return isMistake || (error instanceof Error && isBug(error.cause));
}

export class JobFailures {
  /** By the job's name, since the daemon's start. */
  readonly totals = new Map<string, { expected: number; unexpected: number }>();
  readonly #options: JobFailuresOptions;
  /** Keyed by the job's name and its subject. */
  readonly #series = new Map<string, Series>();

  constructor(options: JobFailuresOptions) {
    this.#options = options;
  }

  /** Neither throws nor rejects. `subject` is a VM's id, another name, or empty for the whole job. */
  contain<Result>(job: string, subject: string, work: () => Result, mayFail = false) {
    const fail = (error: unknown): undefined => void this.note(job, subject, error, mayFail);
    const succeed = (value: unknown): unknown => (this.clear(job, subject, mayFail), value);
    try {
      const result = work();
      const ended = result instanceof Promise ? result.then(succeed, fail) : succeed(result);
      return ended as Contained<Result>;
    } catch (error) {
      return fail(error) as Contained<Result>;
    }
  }

  /** Returns whether the error is unexpected. The log line of such an error is marked, so that tests can fail on it. */
  note(job: string, subject: string, error: unknown, mayFail = false): boolean {
    const { clock, log } = this.#options;
    const [key, nowMs] = [`${job} ${subject}`, clock.now()];
    const isUnexpected = !mayFail || isBug(error) || isError(error, 'internal');
    const totals = this.totals.getOrInsertComputed(job, () => ({ expected: 0, unexpected: 0 }));
    totals[isUnexpected ? 'unexpected' : 'expected'] += 1;
    const known = this.#series.get(key);
    if (known?.isUnexpected && !isUnexpected && nowMs - known.lastMs < quietMs) return false;
    const isSame = known?.isUnexpected === isUnexpected && nowMs - known.lastMs < expiryMs;
    const [firstMs, count] = isSame ? [known.firstMs, known.count + 1] : [nowMs, 1];
    const { code, message } = asHoldfastError(error);
    const said = isUnexpected ? String(error) : message;
    const isWaiting = !isUnexpected && waiting.includes(code);
    const isLasting = isUnexpected || (!isWaiting && nowMs - firstMs >= lastingMs);
    const failing = { job, subject: this.#named(subject), error: said.slice(0, 200) };
    const report = isLasting && count >= reportedFailures ? failing : null;
    this.#series.set(key, { isUnexpected, firstMs, lastMs: nowMs, count, report });
    // The 1st, 2nd, 4th, 8th... failure is logged.
    if ((count & (count - 1)) !== 0) return isUnexpected;
    const text = `background job ${job} failed${failing.subject && ` for ${failing.subject}`}: ${said}`;
    if (isUnexpected) log.error(text, { count, isUnexpected, stack: (error as Error)?.stack });
    else log[isWaiting ? 'debug' : 'info'](text, { count });
    return isUnexpected;
  }

  /** Work that cannot have expected errors says nothing about those of the job's other steps. */
  clear(job: string, subject: string, mayFail = false): void {
    const known = this.#series.size === 0 ? undefined : this.#series.get(`${job} ${subject}`);
    if (
      known &&
      (known.isUnexpected ? this.#options.clock.now() - known.lastMs >= quietMs : mayFail)
    )
      this.#series.delete(`${job} ${subject}`);
  }

  /** What keeps failing, the oldest first. */
  failing(): FailingJob[] {
    const nowMs = this.#options.clock.now();
    for (const [key, { lastMs }] of this.#series)
      if (nowMs - lastMs >= expiryMs) this.#series.delete(key);
    return [...this.#series.values()].flatMap(({ report }) => report ?? []);
  }

  #named(subject: string): string {
    try {
      const name = subject && this.#options.vmName?.(subject);
      return name ? `VM ${name}` : subject;
    } catch {
      return subject; // Reading the VM may be what has failed.
    }
  }
}
