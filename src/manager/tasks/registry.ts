// The tasks of one host, in memory. An operation becomes a task through `start`:
//
//     tasks.start({ kind: 'disk.move', title, vm: view, cancel }, async (task) => {
//       task.progress('Copying', 40);
//       return { disk: 'disk0' };
//     });

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { hasTaskEnded, type Task, taskLimits } from '../../model/operations/task.ts';
import type { Clock } from '../../ports/clock.ts';

export interface TaskVm {
  /** Null while the VM does not exist. */
  readonly vm: VmId | null;
  readonly name: string;
}

export interface TaskSpec {
  readonly kind: string;
  /** An imperative without a full stop: "Move web/disk0 to the pool fast". */
  readonly title: string;
  readonly vm?: TaskVm;
  readonly user?: string | null;
  /** Makes the work reject, after its clean-up. Throws `conflict` if it is too late. Absent: it cannot be cancelled. */
  readonly cancel?: () => unknown;
  /** Absent: `admin`. */
  readonly cancelRole?: 'operator' | 'admin';
}

export interface TaskControl {
  readonly id: string;
  progress(text: string, percent?: number | null): void;
  setVm(vm: TaskVm): void;
}

export interface StartedTask<Result> {
  readonly id: string;
  /** Settles as the work does, once the task has ended. It need not be awaited. */
  readonly done: Promise<Result>;
}

interface Entry {
  task: Task;
  readonly cancel: TaskSpec['cancel'];
  isCancelling: boolean;
  endedAtMs: number | null;
}

const clipped = (text: string): string => text.slice(0, taskLimits.maxTextLength);

/** The host that keeps a task; null if the id is not that of a registry. */
export function hostOfTask(id: string): string | null {
  const end = id.lastIndexOf('.');
  return end < 0 ? null : id.slice(0, end);
}

export function unknownTask(id: string): HoldfastError {
  return new HoldfastError('unknown-task', `There is no task ${id}`);
}

export function notCancellable(task: Task): HoldfastError {
  const why = hasTaskEnded(task) ? 'has already ended' : 'cannot be cancelled';
  return new HoldfastError('conflict', `Task ${task.id} ${why}`);
}

export class TaskRegistry {
  readonly #self: HostId;
  readonly #clock: Pick<Clock, 'now' | 'wallTime'>;
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>();
  #lastNumber = 0;

  constructor(self: HostId, clock: Pick<Clock, 'now' | 'wallTime'>) {
    this.#self = self;
    this.#clock = clock;
  }

  /** Runs `work` as a task. What it resolves with is the task's result, which must be small, or `summarise` makes it
   * so. It fails if `work` rejects, and is cancelled if that happens after `cancel`, or with the code `stopped`. */
  start<Result>(
    spec: TaskSpec,
    work: (task: TaskControl) => Promise<Result>,
    summarise: (result: Result) => unknown = (result) => result,
  ): StartedTask<Result> {
    const entry = this.#add(spec);
    const { id } = entry.task;
    const update = (fields: Partial<Task>): void => {
      if (entry.endedAtMs === null) entry.task = { ...entry.task, ...fields };
    };
    const end = (fields: Partial<Task>): void => {
      update({ ...fields, cancelRole: null, endedAt: this.#clock.wallTime() });
      entry.endedAtMs = this.#clock.now();
      this.#prune();
    };
    const control: TaskControl = {
      id,
      progress: (text, percent = null) =>
        update({ progress: { text: clipped(text), percent: wholePercent(percent) } }),
      setVm: ({ vm, name }) => update({ vm, vmName: name }),
    };
    const run = async (): Promise<Result> => {
      try {
        const value = await work(control);
        const result = (summarise(value) ?? null) as JsonValue;
        end({ state: 'succeeded', progress: { percent: 100, text: '' }, result });
        return value;
      } catch (cause) {
        const { code, message, todo } = asHoldfastError(cause);
        const state = entry.isCancelling || code === 'stopped' ? 'cancelled' : 'failed';
        end({ state, error: { code, message: clipped(message), todo } });
        throw cause;
      }
    };
    const done = run();
    done.catch(() => undefined); // the task has the error
    return { id, done };
  }

  /** Newest first. */
  list(): Task[] {
    this.#prune();
    return [...this.#entries.values()].map(({ task }) => task).reverse();
  }

  get(id: string): Task {
    return this.#entry(id).task;
  }

  /** Resolves when the operation has been told. The task may run on while it cleans up. */
  async cancel(id: string): Promise<Task> {
    const entry = this.#entry(id);
    if (entry.cancel === undefined || entry.endedAtMs !== null) throw notCancellable(entry.task);
    if (entry.isCancelling) return entry.task;
    entry.isCancelling = true;
    try {
      await entry.cancel();
    } catch (error) {
      entry.isCancelling = false;
      throw error;
    }
    return entry.task;
  }

  #entry(id: string): Entry {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw unknownTask(id);
    return entry;
  }

  #add({ kind, title, vm, user = null, cancel, cancelRole = 'admin' }: TaskSpec): Entry {
    const startedAt = this.#clock.wallTime();
    // From the time, so that a restarted daemon does not repeat an id.
    this.#lastNumber = Math.max(this.#lastNumber + 1, Math.floor(startedAt));
    const task: Task = {
      id: `${this.#self}.${this.#lastNumber.toString(36)}`,
      ...{ kind, title: clipped(title), host: this.#self },
      ...{ vm: vm?.vm ?? null, vmName: vm?.name ?? null, user },
      ...{ state: 'running', progress: { percent: null, text: '' } },
      cancelRole: cancel === undefined ? null : cancelRole,
      ...{ startedAt, endedAt: null, result: null, error: null },
    };
    const entry = { task, cancel, isCancelling: false, endedAtMs: null };
    this.#entries.set(task.id, entry);
    return entry;
  }

  #prune(): void {
    const ended = [...this.#entries.values()].filter(({ endedAtMs }) => endedAtMs !== null);
    ended.sort(
      (a, b) => (b.endedAtMs ?? 0) - (a.endedAtMs ?? 0) || b.task.startedAt - a.task.startedAt,
    );
    const oldestMs = this.#clock.now() - taskLimits.keepMs;
    for (const [index, { task, endedAtMs }] of ended.entries()) {
      if (index >= taskLimits.maxEnded || (endedAtMs ?? 0) < oldestMs)
        this.#entries.delete(task.id);
    }
  }
}

function wholePercent(percent: number | null): number | null {
  if (percent === null || !Number.isFinite(percent)) return null;
  return Math.min(100, Math.max(0, Math.floor(percent)));
}
