// The tasks of one host, in memory. An operation becomes a task through `start`:
//
//     tasks.start({ kind: 'disk.move', title, vm: view }, async (task) => {
//       task.progress('Copying', 40);
//       await copy(task.control);
//       return { disk: 'disk0' };
//     });

import { errorData, HoldfastError, reworded } from '../../../model/errors.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import type { JsonValue } from '../../../model/json.ts';
import type { Rank } from '../../../model/operations/conflicts.ts';
import { Control } from '../../../model/operations/control.ts';
import { hasTaskEnded, taskLimits } from '../../../model/operations/task.ts';
import { roundSize } from '../../../model/quantities.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Task } from '../../../schema/tasks.ts';

export interface TaskVm {
  /** Null while the VM does not exist. */
  readonly vm: VmId | null;
  readonly name: string;
  readonly project?: string | undefined;
}

export interface TaskSpec {
  readonly kind: string;
  /** An imperative without a full stop: "Move web/disk0 to the pool fast". */
  readonly title: string;
  readonly vm?: TaskVm;
  readonly user?: string | null;
  readonly rank?: Rank;
  /** For work that passes its point of no return at once: that step, as a clause. */
  readonly finalStep?: string;
  /** For work that goes on outside the task, and so takes no `control`: makes it reject, or throws. */
  readonly cancel?: () => unknown;
  /** Absent: `admin`. */
  readonly cancelRole?: 'operator' | 'admin';
  /** What is done with the bytes that `control` reports. Absent: `copied`. */
  readonly bytesVerb?: string;
  /** It recurs often, and replaces the earlier routine task that has ended with the same title and state. */
  readonly isRoutine?: boolean;
  /** The task only shows the progress of work that also goes on without the task. */
  readonly isFollower?: boolean;
  /** The work of a batch keeps `steps` up to date. */
  readonly batch?: Required<Pick<Task, 'steps' | 'projects'>>;
  /** The task has waited on another host so far, and keeps its id. */
  readonly continues?: Pick<Task, 'id' | 'startedAt'> | undefined;
}

export interface TaskControl {
  readonly id: string;
  readonly startedAt: number;
  /** The work must obey it, unless the spec has `finalStep` or `cancel`. */
  readonly control: Control;
  progress(text: string, percent?: number | null): void;
  setVm(vm: TaskVm): void;
  warn(text: string): void;
  /** Whether the work has passed its point of no return. */
  isCommitted(): boolean;
  /** Another host has taken the task over, and answers for it from now on. */
  passOn(successor: TaskAddress): void;
}

export type TaskAddress = Pick<Task, 'host' | 'id'>;

export interface StartedTask<Result> {
  readonly id: string;
  /** Settles as the work does, once the task has ended. It need not be awaited. */
  readonly done: Promise<Result>;
}

/** Is told of each new task. The function that it returns is called when the task ends or is passed on, or at both. */
export type TaskWatcher = (task: Task, spec: TaskSpec) => () => void;

type Handling = Pick<TaskSpec, 'rank' | 'bytesVerb' | 'cancel'>;

class Entry implements TaskControl {
  readonly id: string;
  readonly startedAt: number;
  readonly control: Control;
  readonly cancel: () => unknown;
  task: Task;
  waitsFor: string | null = null;
  successor: TaskAddress | null = null;
  isCancelling = false;
  isRoutine = false;
  endedAtMs: number | null = null;
  onLeft: (() => void) | undefined;

  constructor(task: Task, { rank = 'user', bytesVerb = 'copied', cancel }: Handling) {
    this.task = task;
    this.id = task.id;
    this.startedAt = task.startedAt;
    this.cancel = cancel ?? (() => this.control.cancel());
    this.control = new Control({
      rank,
      task: task.id,
      onWait: (reason) => {
        this.waitsFor = reason;
      },
      onBytes: (doneBytes, totalBytes) => {
        if (totalBytes === 0) return;
        const text = `${roundSize(doneBytes)} of ${roundSize(totalBytes)} ${bytesVerb}`;
        this.progress(text, (100 * doneBytes) / totalBytes);
      },
      onCommit: (finalStep) => this.update({ cancelRole: null, finalStep }),
    });
  }

  /** The task as users see it. A wait hides its progress, which shows again afterwards. */
  get shown(): Task {
    const { task, waitsFor } = this;
    if (waitsFor === null || hasTaskEnded(task)) return task;
    const progress = { percent: null, text: clipped(`Waiting: ${waitsFor}`) };
    return { ...task, state: 'queued', progress };
  }

  update(fields: Partial<Task>): void {
    if (this.endedAtMs === null) this.task = { ...this.task, ...fields };
  }

  progress(text: string, percent: number | null = null): void {
    this.update({ progress: { text: clipped(text), percent: wholePercent(percent) } });
  }

  /** The text must name no other VM than the task's own. */
  warn(text: string): void {
    this.update({ warning: clipped(text), subjects: [] });
  }

  setVm({ vm, name }: TaskVm): void {
    this.update({ vm, vmName: name });
  }

  isCommitted(): boolean {
    return this.task.finalStep !== undefined;
  }

  passOn(successor: TaskAddress): void {
    this.successor = successor;
    this.onLeft?.();
  }

  /** What is kept of an ended task. `control` and `cancel` would keep all that its work has used, such as the maps of disks. */
  remains(): Entry {
    const { task, successor, isRoutine, endedAtMs } = this;
    return Object.assign(new Entry(task, {}), { successor, isRoutine, endedAtMs });
  }
}

const clipped = (text: string): string => text.slice(0, taskLimits.maxTextLength);

/** The host on which a task began; null if the id is not that of a registry. */
export function hostOfTask(id: string): string | null {
  const end = id.lastIndexOf('.');
  return end < 0 ? null : id.slice(0, end);
}

export function unknownTask(id: string): HoldfastError {
  return new HoldfastError('unknown-task', `There is no task ${id}`);
}

export function notCancellable(task: Task): HoldfastError {
  const why = hasTaskEnded(task)
    ? 'has already ended'
    : `can no longer be cancelled: ${task.finalStep}`;
  return new HoldfastError('conflict', `Task ${task.id} ${why}`);
}

export class TaskRegistry {
  readonly #self: HostId;
  readonly #clock: Pick<Clock, 'now' | 'wallTime'>;
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>();
  #lastNumber = 0;
  watcher: TaskWatcher | null = null;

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
    entry.onLeft = this.watcher?.(entry.task, spec);
    if (spec.finalStep !== undefined) entry.control.commit(spec.finalStep);
    const end = (fields: Partial<Task>): void => {
      entry.update({ ...fields, cancelRole: null, endedAt: this.#clock.wallTime() });
      entry.endedAtMs = this.#clock.now();
      entry.onLeft?.();
      if (spec.isRoutine) this.#supersede(entry);
      if (this.#entries.get(entry.id) === entry) this.#entries.set(entry.id, entry.remains());
      this.#prune();
    };
    const run = async (): Promise<Result> => {
      try {
        const value = await work(entry);
        const result = (summarise(value) ?? null) as JsonValue;
        end({ state: 'succeeded', progress: { percent: 100, text: '' }, result });
        return value;
      } catch (cause) {
        const error = errorData(reworded(cause, clipped));
        const state = entry.isCancelling || error.code === 'stopped' ? 'cancelled' : 'failed';
        end({ state, error });
        throw cause;
      }
    };
    const done = run();
    done.catch(() => undefined); // the task has the error
    return { id: entry.id, done };
  }

  /** Newest first, without those that were passed on. */
  list(): Task[] {
    this.#prune();
    return [...this.#entries.values()]
      .flatMap((entry) => (entry.successor === null ? entry.shown : []))
      .reverse();
  }

  get(id: string): Task {
    return this.#entry(id).shown;
  }

  has(id: string): boolean {
    return this.#entries.has(id);
  }

  successorOf(id: string): TaskAddress | null {
    return this.#entry(id).successor;
  }

  /** Resolves when the operation has been told. The task may run on while it cleans up. */
  async cancel(id: string): Promise<Task> {
    const entry = this.#entry(id);
    if (entry.task.cancelRole === null) throw notCancellable(entry.task);
    if (entry.isCancelling) return entry.shown;
    entry.isCancelling = true;
    try {
      await entry.cancel();
    } catch (error) {
      entry.isCancelling = false;
      throw error;
    }
    return entry.shown;
  }

  #entry(id: string): Entry {
    const entry = this.#entries.get(id);
    if (entry === undefined) throw unknownTask(id);
    return entry;
  }

  #add(spec: TaskSpec): Entry {
    const { kind, title, vm, user = null, cancelRole = 'admin', continues } = spec;
    const startedAt = this.#clock.wallTime();
    // From the time, so that a restarted daemon does not repeat an id.
    this.#lastNumber = Math.max(this.#lastNumber + 1, Math.floor(startedAt));
    const task: Task = {
      id: `${this.#self}.${this.#lastNumber.toString(36)}`,
      kind,
      title: clipped(title),
      host: this.#self,
      vm: vm?.vm ?? null,
      vmName: vm?.name ?? null,
      ...(vm?.project && { project: vm.project }),
      user,
      state: 'running',
      progress: { percent: null, text: '' },
      cancelRole,
      startedAt,
      endedAt: null,
      result: null,
      error: null,
      ...spec.batch,
      ...continues,
    };
    const entry = new Entry(task, spec);
    this.#entries.set(task.id, entry);
    return entry;
  }

  #supersede(entry: Entry): void {
    const { title, state } = entry.task;
    for (const { task, isRoutine } of this.#entries.values()) {
      if (isRoutine && task.title === title && task.state === state) this.#entries.delete(task.id);
    }
    entry.isRoutine = true;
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
