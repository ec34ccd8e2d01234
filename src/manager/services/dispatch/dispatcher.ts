// Runs tasks where their VMs are: checks the feature level and the request, sends the order to the VM's host, and
// begins the task there. A task whose VM leaves while it waits is passed on to the new host, under the same id. An
// order is sent once, and only by a host that has done none of its work, so it is carried out at most once.

import { asHoldfastError, HoldfastError, isError } from '../../../model/errors.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { hasVmMoved } from '../../../model/operations/control.ts';
import { type Message, type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmAction } from '../../messages.ts';
import { sizeWarningOf } from '../../size-warning.ts';
import { warnOfNewObjects } from '../tasks/degraded-warning.ts';
import type { StartedTask, TaskControl, TaskSpec } from '../tasks/registry.ts';
import type { VmContext } from '../vm/context.ts';
import type { DefinedTask, TaskDefinition } from './definition.ts';
import { assertMayLock, hostFor, isInTransit, workerOn } from './placement.ts';

/** What a message has besides the fields of its order. */
interface Envelope extends VmAction, Pick<TaskSpec, 'user' | 'continues'> {
  readonly change?: object;
}

interface Job<Order extends object = object, Result = unknown> {
  readonly definition: TaskDefinition<Order, Result>;
  readonly vm: VmId;
  readonly order: Order;
  readonly user: string | null;
  readonly continues?: TaskSpec['continues'];
}

export class TaskDispatcher {
  readonly #context: VmContext;
  readonly #peer: TypedPeer<Record<string, Message<Envelope, Task>>>;
  readonly #definitions: Job['definition'][] = [];

  constructor(context: VmContext) {
    this.#context = context;
    this.#peer = typedPeer(context.peer);
  }

  define<Order extends object, Result>(
    definition: TaskDefinition<Order, Result>,
  ): DefinedTask<Order, Result> {
    const { message } = definition;
    if (!this.#definitions.some((other) => other.message === message)) {
      this.#peer.serve(message, (body) => this.#receive(message, body));
    }
    this.#definitions.push(definition);
    return {
      request: async (nameOrId, user, prepare) => {
        if (definition.feature) this.#context.upgrade.require(definition.feature);
        const view = await this.find(nameOrId);
        const job = { definition, vm: view.vm, order: await prepare(view), user };
        const host = await this.#place(job);
        const begun = host === this.#peer.self ? this.#begin(job) : this.#send(host, job);
        return begun as Promise<Task<Result>>;
      },
      check: async ({ vm }, order) => {
        const job = { definition, vm, order, user: null };
        if ((await this.#place(job)) === this.#peer.self) await this.#admit(job);
      },
      startHere: (vm, order) => this.#start({ definition, vm, order, user: null }),
    };
  }

  /** The first step of every request. */
  async find(nameOrId: string): Promise<VmView> {
    const { storage, views } = this.#context;
    await storage.caughtUp(); // a host that has just started may not know that the VM was powered on
    return views.find(nameOrId);
  }

  async #place({ definition, vm, order }: Job): Promise<HostId> {
    const { views, inUse } = this.#context;
    const view = views.find(vm);
    const at = views.running(view);
    definition.precondition?.(view, order);
    await definition.check?.(view, order, at !== null && !(await inUse.isOffUnrecorded(view, at)));
    const source = definition.reads && this.#context.storage.vm(definition.reads(order));
    const otherwise = source ? hostFor(this.#context, source, definition.whileOff) : undefined;
    return hostFor(this.#context, views.find(vm), definition.whileOff, otherwise);
  }

  #send(host: HostId, { definition, vm, order, user, continues }: Job): Promise<Task> {
    const { storage, timings } = this.#context;
    const knowledge = storage.exportEntries(vm);
    const body = { ...order, vm, knowledge, user, ...(continues && { continues }) };
    return this.#peer.ask(host, definition.message, body, timings.changeTimeoutMs);
  }

  async #receive(message: string, body: Envelope): Promise<Task> {
    const { vm, knowledge, user = null, continues, ...order } = body;
    const definition = this.#definitions
      .filter((one) => one.message === message)
      .find(({ variant }) => variant === undefined || variant in (order.change ?? {}));
    if (definition === undefined) {
      throw new HoldfastError('upgrade-required', `${this.#peer.self} does not know this task`);
    }
    this.#context.storage.importEntries(knowledge);
    return this.#begin({ definition, vm, order, user, continues });
  }

  async #begin(job: Job): Promise<Task> {
    await this.#admit(job);
    return this.#context.tasks.get(this.#start(job).id);
  }

  async #admit({ definition, vm, order }: Job): Promise<void> {
    // This host may learn of a new level later than the sender.
    if (definition.feature) this.#context.upgrade.require(definition.feature);
    const view = this.#context.views.find(vm);
    await assertMayLock(
      this.#context,
      view,
      definition.isBegun?.(view, order),
      definition.toleratesLostDisks,
    );
    definition.admit?.(view, order);
  }

  #start<Order extends object, Result>(job: Job<Order, Result>): StartedTask<Result> {
    const { views, tasks } = this.#context;
    const { definition, order, user, continues } = job;
    const view = views.find(job.vm);
    const spec: TaskSpec = {
      kind: definition.kind,
      vm: view,
      user,
      continues,
      cancelRole: 'operator',
      ...definition.describe(view, order),
    };
    return tasks.start(spec, async (task) => {
      const forget = this.#context.onStop(() => {
        if (definition.endsWithDaemon && !task.isCommitted())
          task.control.cancel(`the daemon of ${this.#peer.self} is stopping`);
      });
      const { storage } = this.#context;
      const known = definition.addsObjectsTo && sizeWarningOf(storage, view.vm);
      const outcome = await this.#run(job, task)
        .catch((cause: unknown) => {
          const error = asHoldfastError(cause);
          definition.onFailure?.(view, order, error);
          throw withSubject(error, spec.title, task);
        })
        .finally(forget);
      if ('successor' in outcome) return (await tasks.resultOf(outcome.successor)) as Result;
      const owner = definition.addsObjectsTo?.(view, outcome.result);
      if (owner !== undefined) warnOfNewObjects(storage, owner, task, known);
      return outcome.result;
    });
  }

  async #run<Order extends object, Result>(
    job: Job<Order, Result>,
    task: TaskControl,
  ): Promise<{ readonly result: Result } | { readonly successor: Task }> {
    const { views, clock } = this.#context;
    task.control.precondition = () => job.definition.precondition?.(views.find(job.vm), job.order);
    let giveUpAtMs: number | null = null;
    for (;;) {
      try {
        return { result: await job.definition.work(views.find(job.vm), job.order, task) };
      } catch (error) {
        const hasMoved = hasVmMoved(error);
        if (task.isCommitted() || !(hasMoved || isError(error, 'lock-held'))) throw error;
        // Work on another host ends by itself. Any other lock is waited for only until a failover would be over.
        const isExplained = hasMoved || workerOn(this.#context, views.find(job.vm)) !== null;
        if (giveUpAtMs === null || isExplained) giveUpAtMs = clock.now() + this.#timeoutMs;
        if (clock.now() > giveUpAtMs) throw error;
      }
      await this.#awaitVm(job.vm, task, giveUpAtMs);
      const host = await this.#place(job);
      if (host !== this.#peer.self) return { successor: await this.#passOn(host, job, task) };
      await this.#admit(job);
      task.control.reportWait(null);
    }
  }

  get #timeoutMs(): number {
    const { leaseDurationMs, changeTimeoutMs } = this.#context.timings;
    return 2 * leaseDurationMs + changeTimeoutMs;
  }

  async #awaitVm(vm: VmId, { control }: TaskControl, giveUpAtMs: number): Promise<void> {
    const { views, tasks, clock } = this.#context;
    do {
      control.reportWait(waitText(this.#context, views.find(vm)));
      await tasks.pause();
      control.assertWanted();
    } while (isInTransit(this.#context, views.find(vm)) && clock.now() <= giveUpAtMs);
  }

  async #passOn(host: HostId, job: Job, task: TaskControl): Promise<Task> {
    const { id, startedAt, control } = task;
    control.assertWanted();
    const moved = { ...job, continues: { id, startedAt } };
    const successor = await this.#send(host, moved).catch((cause: unknown) => {
      if (!isError(cause, 'timeout') && !isError(cause, 'unreachable')) throw cause;
      const text = `The task has followed its VM to ${host}, which does not answer`;
      throw new HoldfastError('outcome-unknown', text, { cause });
    });
    task.passOn(successor);
    // It was cancelled while the order was on its way. If that is too late now, the task says so.
    if (control.cancellation !== null) await this.#context.tasks.cancel(id).catch(() => undefined);
    return successor;
  }
}

function waitText(context: VmContext, view: VmView): string {
  const worker = workerOn(context, view);
  if (worker === null) return 'it is changing its host or its power state';
  return context.views.servedBy(view) ?? `${worker} is working on it`;
}

/** The reason of a cancellation is only a clause. */
function withSubject(error: HoldfastError, title: string, task: TaskControl): HoldfastError {
  if (error !== task.control.cancellation) return error;
  return new HoldfastError(error.code, `${title}: ${error.message}`);
}
