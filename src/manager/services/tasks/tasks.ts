// The tasks of the whole cluster, through any host: those in each host's registry, and the migrations.

import { asHoldfastError, errorFrom, HoldfastError, isError } from '../../../model/errors.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { unknownOutcome } from '../../../model/operations/lost-task.ts';
import { hasTaskEnded, taskLimits } from '../../../model/operations/task.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import { pause } from '../../../ports/clock.ts';
import type { MissingHost, Task } from '../../../schema/tasks.ts';
import type { HostContext } from '../../context/host.ts';
import type { TaskMessages } from './messages.ts';
import { migrationTask } from './migration-task.ts';
import {
  hostOfTask,
  notCancellable,
  type StartedTask,
  type TaskAddress,
  type TaskControl,
  TaskRegistry,
  type TaskSpec,
  type TaskWatcher,
  unknownTask,
} from './registry.ts';

export interface TaskList {
  readonly tasks: readonly Task[];
  readonly missing: readonly MissingHost[];
}

export class Tasks {
  /** Registers an operation of this host. */
  readonly start: TaskRegistry['start'];
  readonly #context: HostContext;
  readonly #own: TaskRegistry;
  readonly #network: AnyNetwork<TaskMessages>;
  readonly #following = new Map<string, StartedTask<object>>();

  constructor(context: HostContext) {
    this.#context = context;
    const own = new TaskRegistry(context.self, context.clock);
    this.#own = own;
    this.start = (spec, ...work) => {
      const { vm } = spec;
      const project = vm?.vm && context.storage.vm(vm.vm)?.spec.project;
      return own.start(project ? { ...spec, vm: { ...vm, project } } : spec, ...work);
    };
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('tasks.list', async () => this.#listOwn());
    this.#network.serve('tasks.get', ({ id }) => this.#answer('tasks.get', id));
    this.#network.serve('tasks.cancel', ({ id }) => this.#answer('tasks.cancel', id));
  }

  watch(watcher: TaskWatcher): void {
    this.#own.watcher = watcher;
  }

  /** In no particular order. */
  async list(): Promise<TaskList> {
    const [migrations, { tasks, missing }] = await Promise.all([
      this.#context.ha.migrations.list(),
      this.ofHosts(),
    ]);
    return { tasks: [...tasks, ...migrations.map(migrationTask)], missing };
  }

  /** The list without the migrations, for which the master must be asked. */
  async ofHosts(): Promise<TaskList> {
    const { self } = this.#context;
    const missing: MissingHost[] = [];
    const askHost = (host: HostId): Promise<readonly Task[]> =>
      this.#ask(host, 'tasks.list', null).catch((error: unknown) => {
        missing.push({ host, text: `${asHoldfastError(error).message}.` });
        return [];
      });
    const others = this.#hosts().filter((host) => host !== self);
    const lists = await Promise.all(others.map(askHost));
    return {
      tasks: [...this.#listOwn(), ...lists.flat()],
      missing: missing.sort((a, b) => (a.host < b.host ? -1 : 1)),
    };
  }

  async get(id: string): Promise<Task> {
    if (hostOfTask(id) !== null) return this.#find(id);
    return this.#context.ha.migrations.get(id).then(migrationTask, (error: unknown) => {
      throw isError(error, 'unknown-object') ? unknownTask(id) : error;
    });
  }

  /** `get`, with the type of the task's result. */
  stateOf<Result>({ id }: StartedTask<Result>): Promise<Task<Result>> {
    return this.get(id) as Promise<Task<Result>>;
  }

  /** Starts a task, and returns its state for the reply to the request. */
  begin<Result>(
    spec: TaskSpec,
    work: (task: TaskControl) => Promise<Result>,
  ): Promise<Task<Result>> {
    return this.stateOf(this.start(spec, work));
  }

  /** Rejects with `conflict` if the task has ended or cannot be cancelled. It may run on while it cleans up. */
  async cancel(id: string): Promise<Task> {
    const task = await this.get(id);
    if (hostOfTask(id) !== null) return this.#askAbout(task, 'tasks.cancel');
    if (task.cancelRole === null || task.vm === null) throw notCancellable(task);
    await this.#context.ha.migrations.cancel(task.vm);
    return this.get(id);
  }

  /** Follows a task of another host to its end, and settles as it does. `onState` gets each state before that. */
  async resultOf(first: Task, onState?: (task: Task) => void): Promise<unknown> {
    return (await this.endOf(first, onState)).result;
  }

  /** The same, and resolves with the whole task. */
  async endOf(first: Task, onState?: (task: Task) => void): Promise<Task> {
    const { clock } = this.#context;
    let task = first;
    for (let answeredAtMs = clock.now(); !hasTaskEnded(task);) {
      onState?.(task);
      await this.pause();
      try {
        const isMigration = hostOfTask(task.id) === null;
        task = await (isMigration ? this.get(task.id) : this.#askAbout(task, 'tasks.get'));
        answeredAtMs = clock.now();
      } catch (cause) {
        const silentMs = clock.now() - answeredAtMs;
        if (silentMs < taskLimits.outageMs) continue;
        throw unknownOutcome(task, asHoldfastError(cause), silentMs);
      }
    }
    if (task.error === null) return task;
    throw errorFrom(task.error);
  }

  /** The time between two looks at something that a task waits for. Rejects if the daemon stops. */
  async pause(): Promise<void> {
    await pause(this.#context.clock, taskLimits.pollMs);
    if (this.#context.isStopping()) throw new HoldfastError('stopped', 'The daemon is stopping');
  }

  get host(): HostId {
    return this.#context.self;
  }

  /** One of this host's own tasks that is working on the VM. */
  activeOn(vm: VmId): Task | null {
    return this.#own.list().find((task) => task.vm === vm && !hasTaskEnded(task)) ?? null;
  }

  /** Of this host's own tasks. */
  activeCount(): number {
    return this.#own.list().filter((task) => !hasTaskEnded(task)).length;
  }

  /** Starts a task for an operation that runs by itself. `poll` resolves with the result, or with null while there is
   * none. A `subject` that a task of this kind is following already gets no second one. */
  follow(
    subject: string,
    spec: TaskSpec,
    poll: (task: TaskControl) => Promise<object | null>,
  ): StartedTask<object> {
    const key = `${spec.kind} ${subject}`;
    return this.#following.getOrInsertComputed(key, () =>
      this.start({ ...spec, isFollower: true }, (task) =>
        this.#poll(task, poll).finally(() => this.#following.delete(key)),
      ),
    );
  }

  /** Calls `report` regularly until `work` settles. */
  during<Result>(work: Promise<Result>, report: () => void): Promise<Result> {
    const spec = { intervalMs: taskLimits.pollMs, run: report };
    const job = this.#context.jobs.start('task-progress', spec, 0);
    return work.finally(() => job.stop());
  }

  async #poll(
    task: TaskControl,
    poll: (task: TaskControl) => Promise<object | null>,
  ): Promise<object> {
    for (;;) {
      await this.pause();
      try {
        const result = await poll(task);
        if (result !== null) return result;
      } catch (error) {
        const { code, message } = asHoldfastError(error);
        if (code !== 'timeout' && code !== 'unreachable' && code !== 'no-master') throw error;
        task.progress(message);
      }
    }
  }

  #hosts(): HostId[] {
    return this.#context.ha.hosts().map(({ host }) => host);
  }

  #listOwn(): Task[] {
    const all = this.#own.list();
    all.sort((a, b) => Number(hasTaskEnded(a)) - Number(hasTaskEnded(b)));
    return all.slice(0, taskLimits.maxListed).map(({ steps: _, ...task }) => task);
  }

  /** Asks the host on which the task began. If that is down or has restarted, the task may have left it in time. */
  async #find(id: string): Promise<Task> {
    const { self } = this.#context;
    if (this.#own.has(id) && this.#own.successorOf(id) === null) return this.#own.get(id);
    const first = [self, ...this.#hosts()].find((host) => host === hostOfTask(id));
    if (first === undefined) throw unknownTask(id);
    const ask = (host: HostId): Promise<Task> => this.#askAbout({ host, id }, 'tasks.get');
    try {
      return await ask(first);
    } catch (error) {
      const others = this.#hosts().filter((host) => host !== first);
      return Promise.any(others.map(ask)).catch(() => {
        throw error;
      });
    }
  }

  #askAbout({ host, id }: TaskAddress, type: 'tasks.get' | 'tasks.cancel'): Promise<Task> {
    return host === this.#context.self ? this.#answer(type, id) : this.#ask(host, type, { id });
  }

  async #answer(type: 'tasks.get' | 'tasks.cancel', id: string): Promise<Task> {
    const successor = this.#own.successorOf(id);
    if (successor !== null) return this.#askAbout(successor, type);
    return type === 'tasks.get' ? this.#own.get(id) : this.#own.cancel(id);
  }

  async #ask<Name extends keyof TaskMessages>(
    host: HostId,
    type: Name,
    body: TaskMessages[Name]['request'],
  ) {
    return this.#network.ask(host, type, body, taskLimits.requestTimeoutMs);
  }
}
