// The control thread's side of the components that are open in workers. Creation, removal and the scrub's schedule stay
// on the control thread, which never opens a component itself.

import { HoldfastError } from '../../../model/errors.ts';
import type { ComponentId, HostId } from '../../../model/ids.ts';
import { objectOf } from '../../block/orphans.ts';
import type { BorrowedComponent, ComponentOwner } from '../../component/open-components.ts';
import type { Device, DevicePool } from '../../devices/pool.ts';
import type { DeviceGrants } from './device-grants.ts';
import type { Worker, WorkerPool } from './worker-pool.ts';

interface WorkerComponentsOptions {
  readonly self: HostId;
  readonly pool: WorkerPool;
  readonly devices: DevicePool;
  readonly grants: DeviceGrants;
  /** Whether this host serves that one now. */
  readonly admits: (host: HostId) => boolean;
}

export class ComponentsInWorkers implements ComponentOwner {
  /** As of the scrub's last finding in each component. */
  readonly writers = new Map<ComponentId, HostId>();
  isStopped = false;
  readonly #options: WorkerComponentsOptions;
  readonly #removals = new Map<ComponentId, Promise<unknown>>();
  readonly #shutdowns: Promise<unknown>[] = [];

  constructor(options: WorkerComponentsOptions) {
    this.#options = options;
  }

  /** Resolves when all devices that are being shut down are closed. */
  idle(): Promise<unknown> {
    return Promise.allSettled(this.#shutdowns);
  }

  /** See `ControlProcedures.locate`. */
  async locate(worker: Worker, id: ComponentId, writer: HostId): Promise<void> {
    const { self, pool, devices, grants, admits } = this.#options;
    // Files that were opened now would keep their space after their removal.
    while (this.#removals.has(id)) await this.#removals.get(id);
    if (this.isStopped) throw this.#stopping();
    // A component that was open in two workers would have two writers.
    if (pool.running(objectOf(id)) !== worker || !admits(writer)) {
      throw new HoldfastError('unreachable', `${self} does not serve ${id} on this connection`);
    }
    const state = { isComplete: devices.isComplete(), areAllUsable: devices.areAllUsable() };
    worker.calls.notify('located', id, grants.stateOf(devices.holding(id)), state);
  }

  async borrow(id: ComponentId): Promise<BorrowedComponent> {
    const { pool } = this.#options;
    const worker = this.isStopped ? null : pool.of(objectOf(id));
    if (worker === null) throw this.#stopping();
    const { calls } = worker;
    const { writers } = this;
    const loan = pool.newHandle();
    const component: BorrowedComponent['component'] = {
      meta: await calls.call('borrow', loan, id),
      get hasWriter() {
        return writers.has(id);
      },
      emptyBytes: (_token, offset, length, done) =>
        void calls
          .call('scrubEmpty', loan, offset, length)
          .catch(() => 0)
          .then((bytes) => done(null, bytes)),
      async verify(offset, length) {
        const { bad, writer } = await calls.call('scrubVerify', loan, offset, length);
        if (writer === null) writers.delete(id);
        else writers.set(id, writer);
        return bad;
      },
    };
    const release = () => {
      writers.delete(id);
      return calls.call('release', loan);
    };
    // The worker reopens a component that was closed meanwhile.
    return { component, isClosed: () => false, release };
  }

  /** A worker closes a device's components when it loses its grant. */
  evictDevice(): void {}

  async discard(id: ComponentId, removeFiles: () => Promise<void>): Promise<void> {
    const worker = this.#options.pool.running(objectOf(id));
    const removal = (worker?.calls.call('discard', id) ?? Promise.resolve()).then(removeFiles);
    const ended = Promise.allSettled([this.#removals.get(id), removal]).then(() => {
      if (this.#removals.get(id) === ended) this.#removals.delete(id);
    });
    this.#removals.set(id, ended);
    await removal;
  }

  async shutDown(device: Device): Promise<void> {
    const { pool, grants } = this.#options;
    this.isStopped = true;
    const { index } = grants.stateOf(device);
    const closes = pool.started.map(({ calls }) => calls.call('shutDown', index));
    this.#shutdowns.push(...closes);
    // The device stays locked until every worker is done with it, even if one has failed.
    await Promise.allSettled(closes);
    await Promise.all(closes);
  }

  #stopping(): HoldfastError {
    return new HoldfastError('unreachable', `the daemon of ${this.#options.self} is stopping`);
  }
}
