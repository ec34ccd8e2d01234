// The definition of a task that runs where its VM is. A feature writes one for each kind, and dispatcher.ts does the rest.

import type { HoldfastError } from '../../../model/errors.ts';
import type { Feature } from '../../../model/features.ts';
import type { VmId } from '../../../model/ids.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { StartedTask, TaskControl, TaskSpec } from '../tasks/registry.ts';

/** `Order` travels between hosts and releases, as fields of `message`. */
export interface TaskDefinition<Order extends object, Result> {
  readonly kind: string;
  /** For a task that the last release does not know. The host that is asked and the one that runs the task both check its level. */
  readonly feature?: Feature;
  /** The request on the HA network that begins the task on the receiver. */
  readonly message: string;
  /** Where kinds share a message: the key that this kind has in the order's `change`. */
  readonly variant?: string;
  /** A task runs on the host of its VM's guest. This is where it runs while there is none. `lockHolder`: on the host
   * that is working on the VM, if any, so that it gets its turn there. `here`: it uses files that only this host may see. */
  readonly whileOff: 'lockHolder' | 'here';
  /** Another VM that the work reads. A task that could run on any host runs where that VM is. */
  reads?(order: Order): VmId;
  /** The work is cancelled when the daemon stops, because it has processes or sockets of its own. */
  readonly endsWithDaemon?: true;
  /** Without `cancelRole`, operators can cancel it. */
  describe(
    view: VmView,
    order: Order,
  ): Pick<TaskSpec, 'title' | 'user' | 'rank' | 'cancelRole' | 'bytesVerb' | 'isRoutine'>;
  /** Refuses a mistake before there is a task. It is called again if the VM moves or stops while the task waits. */
  check?(view: VmView, order: Order, isRunning: boolean): void | Promise<void>;
  /** The same, for what only the host that runs the task can tell. */
  admit?(view: VmView, order: Order): void;
  /** Throws to refuse the task. It is called with the request, and again under the VM's lock before the work. */
  precondition?(view: VmView, order: Order): void;
  /** Whether the work goes on already, and is only followed. It then cannot delay a failover. */
  isBegun?(view: VmView, order: Order): boolean;
  /** It is a way out for a VM with a lost disk, and finds out by itself which objects it needs. */
  readonly toleratesLostDisks?: true;
  /** If it rejects with `VmMoved` or `lock-held` before it commits, it must have changed nothing: it is run again. */
  work(view: VmView, order: Order, task: TaskControl): Promise<Result>;
  /** The VM that the work has given new objects. The task warns if hosts were missing for them. */
  addsObjectsTo?(view: VmView, result: Result): VmId;
  /** Called once, on the last host of the task. */
  onFailure?(view: VmView, order: Order, error: HoldfastError): void;
}

export interface DefinedTask<Order, Result> {
  /** Begins the task where it belongs. `prepare` makes the order, once the VM is known. */
  request(
    nameOrId: string,
    user: string | null,
    prepare: (view: VmView) => Order | Promise<Order>,
  ): Promise<Task<Result>>;
  /** Refuses the order as `request` would, and begins nothing. */
  check(view: VmView, order: Order): Promise<void>;
  /** Begins it on this host, for a VM that runs here or is off. `done` follows it if it moves. */
  startHere(vm: VmId, order: Order): StartedTask<Result>;
}
