// The server side in a worker: the open components of its objects, and the requests of their writers.

import { asHoldfastError, errorData, HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, HostId, ObjectId } from '../../../model/ids.ts';
import type { Handler } from '../../../peer/api.ts';
import { noPayload } from '../../../peer/frame.ts';
import type { Peer, Reply } from '../../../peer/peer.ts';
import { failing, noReply } from '../../../peer/replies.ts';
import type { WorkerPorts } from '../../../ports/workers.ts';
import type { FenceComponent } from '../../block/messages.ts';
import { PageCache } from '../../component/checksum-cache.ts';
import { type BorrowedComponent, OpenComponents } from '../../component/open-components.ts';
import { DeviceScheduler } from '../../component/scheduling/device-scheduler.ts';
import { ComponentServer } from '../../component/server.ts';
import { type Calls } from '../calls.ts';
import type {
  ComponentProcedures,
  ControlProcedures,
  DeviceUse,
  Handle,
  Relayed,
  RelayedResult,
  RepairView,
  WorkerSetup,
} from '../procedures.ts';
import { requestCost } from '../procedures.ts';
import { GrantedDevices } from './granted-devices.ts';

const isFirstRequest = (type: string): boolean =>
  type === 'component.take' || type === 'component.inspect';

export class WorkerComponents {
  /** See `WorkerUse`. */
  replicaCost = 0;
  /** See `HostsView`. */
  floor = 0;
  readonly #control: Calls<ControlProcedures>;
  readonly #setup: WorkerSetup;
  readonly #log: WorkerPorts['log'];
  readonly #devices: GrantedDevices;
  readonly #open: OpenComponents;
  readonly #scheduler: DeviceScheduler;
  readonly #handlers = new Map<string, Handler>();
  readonly #loans = new Map<Handle, BorrowedComponent>();

  constructor(ports: WorkerPorts, control: Calls<ControlProcedures>, setup: WorkerSetup) {
    const { clock, log, probe } = ports;
    const { self, incarnation, count } = setup;
    const timeoutMs = setup.timings.componentTimeoutMs;
    const pool = new GrantedDevices(ports, control);
    const cache = setup.cache === null ? new PageCache() : PageCache.within(setup.cache);
    const open = new OpenComponents({ self, clock, pool, log, timeoutMs, incarnation, cache });
    const scheduler = new DeviceScheduler(clock, timeoutMs, count);
    this.#control = control;
    this.#setup = setup;
    this.#log = log;
    this.#devices = pool;
    this.#open = open;
    this.#scheduler = scheduler;
    new ComponentServer({
      self,
      log,
      pool,
      open,
      scheduler,
      probe,
      floor: () => this.floor,
    }).listen({
      on: (type, handler) =>
        void this.#handlers.set(
          type,
          isFirstRequest(type) ? this.#located(handler) : this.#counted(handler),
        ),
    });
  }

  /** See `OpenComponents`. */
  hasDamaged(object: ObjectId): boolean {
    return this.#open.hasDamaged(object);
  }

  /** Serves the requests that arrive at this peer. */
  serve(peer: Peer): void {
    for (const [type, handler] of this.#handlers) peer.on(type, handler);
  }

  /** Takes in what other workers have seen of the devices, and returns what this one has. */
  exchange(delayedCosts: readonly (readonly [Handle, number])[], repair: RepairView): DeviceUse[] {
    const { keepalives } = this.#scheduler;
    return this.#devices.grants().map(({ handle, disk }) => {
      for (const [grant, cost] of delayedCosts) if (grant === handle) keepalives.credit(disk, cost);
      const queues = this.#scheduler.queuesOf(disk);
      for (const [grant, others] of repair.contention) if (grant === handle) queues.others = others;
      return {
        grant: handle,
        contention: queues.contention(),
        ...disk.figures(),
        delayedCost: keepalives.takeDelayedCost(disk),
      };
    });
  }

  procedures(): ComponentProcedures {
    const devices = this.#devices;
    const open = this.#open;
    return {
      deviceChanged(state, grant) {
        const device = devices.change(state, grant);
        if (grant === null) open.evictDevice(device);
      },
      deviceSettled(handle, incarnation) {
        for (const grant of devices.grants())
          if (grant.handle === handle) grant.settle(incarnation);
      },
      located: (component, device, pool) => devices.locate(component, device, pool),
      discard: (component) => open.discard(component, async () => devices.forget(component)),
      surrender: (component) => open.surrender(component),
      inherit: (component, losses) => open.inherit(component, losses),
      async shutDown(index) {
        const device = devices.at(index);
        await open.shutDown(device).finally(() => device.grant?.close());
      },
      borrow: async (loan, component) => (await this.#borrow(loan, component)).meta,
      scrubEmpty: async (loan, offset, length) => {
        const component = await this.#borrowed(loan);
        return new Promise((resolve) =>
          component.emptyBytes(null, offset, length, (_error, bytes) => resolve(bytes)),
        );
      },
      scrubVerify: async (loan, offset, length) => {
        const component = await this.#borrowed(loan);
        const bad = await component.verify(offset, length);
        const writer = component.hasWriter ? open.writers.get(component.meta.component) : null;
        return { bad, writer: writer ?? null };
      },
      release: async (loan) => {
        const borrowed = this.#loans.get(loan);
        this.#loans.delete(loan);
        await borrowed?.release();
      },
      request: (request, ...relayed) => this.#serveRelayed(request, relayed),
      oneWay: (...relayed) => this.#handle(relayed, noReply),
    };
  }

  /** Every other request needs the token of a `component.take`, so the control thread admits each writer here. */
  #located(take: Handler): Handler {
    return (from, body, payload, reply) => {
      this.#own((body as unknown as FenceComponent).component, from, reply)
        .then(() => take(from, body, payload, reply))
        .catch(failing(reply));
    };
  }

  async #own(id: ComponentId, writer: HostId, reply: Reply): Promise<void> {
    if (await this.#control.call('locate', id, writer)) return;
    // The other worker syncs the component before it closes it, which must not cost the replica.
    const device = this.#devices.holding(id);
    const ended =
      device.problem === null ? this.#scheduler.began(device.disk, reply.working) : null;
    await this.#control.call('claim', id, writer).finally(() => ended?.(false));
  }

  #counted(handler: Handler): Handler {
    return (from, body, payload, reply) => {
      if (from !== this.#setup.self) this.replicaCost += requestCost(1, payload.length);
      handler(from, body, payload, reply);
    };
  }

  #serveRelayed(request: Handle, relayed: Relayed): Promise<RelayedResult> {
    return new Promise((resolve) => {
      const reply: Reply = {
        // Copied now, because the handler releases its buffer.
        ok: (answer, bytes = noPayload) => resolve([null, answer, new Uint8Array(bytes)]),
        fail: (error) => resolve([errorData(error), null, noPayload]),
        working: () => this.#control.notify('working', request),
        isAwaited: () => true,
      };
      this.#handle(relayed, reply);
    });
  }

  #handle([from, type, body, payload]: Relayed, reply: Reply): void {
    try {
      (this.#handlers.get(type) as Handler)(from, body, payload, reply);
    } catch (error) {
      this.#log.error(`${type} from ${from} failed: ${String(error)}`);
      reply.fail(asHoldfastError(error, 'internal'));
    }
  }

  async #borrow(loan: Handle, id: ComponentId): Promise<BorrowedComponent['component']> {
    if (!(await this.#control.call('locate', id, this.#setup.self)))
      throw new HoldfastError('unreachable', `${id} is in another I/O worker`);
    const borrowed = await this.#open.borrow(id);
    this.#loans.set(loan, borrowed);
    return borrowed.component;
  }

  async #borrowed(loan: Handle): Promise<BorrowedComponent['component']> {
    const borrowed = this.#loans.get(loan);
    if (borrowed === undefined) throw new HoldfastError('stopped', 'The component is closed');
    const { component } = borrowed;
    if (!borrowed.isClosed()) return component;
    this.#loans.delete(loan);
    await borrowed.release();
    return this.#borrow(loan, component.meta.component);
  }
}
