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
  /** The owners of the components that are not in their home workers. */
  readonly #away = new Map<ComponentId, Worker>();
  readonly #handovers = new Map<ComponentId, Promise<void>>();
  readonly #shutdowns: Promise<unknown>[] = [];

  constructor(options: WorkerComponentsOptions) {
    this.#options = options;
  }

  /** Resolves when all devices that are being shut down are closed. */
  idle(): Promise<unknown> {
    return Promise.allSettled(this.#shutdowns);
  }

  /** See `ControlProcedures.locate`. */
  async locate(worker: Worker, id: ComponentId, writer: HostId): Promise<boolean> {
    // Files that were opened now would keep their space after their removal.
    while (this.#removals.has(id)) await this.#removals.get(id);
    this.#admit(id, writer);
    this.#sendLocation(worker, id);
    return this.#ownerOf(id) === worker && !this.#handovers.has(id);
  }

  /** See `ControlProcedures.claim`. A component that was open in two workers would have two writers, so the owner changes
   * only when the old one has closed it. */
  async claim(worker: Worker, id: ComponentId, writer: HostId): Promise<void> {
    const { self, pool } = this.#options;
    const earlier = () => this.#removals.get(id) ?? this.#handovers.get(id);
    while (earlier() !== undefined) await earlier();
    const home = pool.of(objectOf(id));
    this.#admit(id, writer, writer === self || worker === home);
    const owner = this.#ownerOf(id);
    if (owner === undefined) throw this.#stopping();
    if (owner === worker) return;
    const handover = owner.calls.call('surrender', id).then((losses) => {
      this.#handovers.delete(id);
      if (worker === home) this.#away.delete(id);
      else this.#away.set(id, worker);
      this.#sendLocation(worker, id);
      worker.calls.notify('inherit', id, losses);
    });
    this.#handovers.set(id, handover);
    await handover;
    while (this.#removals.has(id)) await this.#removals.get(id);
    this.#admit(id, writer);
  }

  /** The worker that the component belongs to, which is started if necessary. Null: the daemon is stopping. */
  workerOf(id: ComponentId): Worker | null {
    return this.isStopped ? null : (this.#away.get(id) ?? this.#options.pool.of(objectOf(id)));
  }

  async borrow(id: ComponentId): Promise<BorrowedComponent> {
    const { pool } = this.#options;
    while (this.#handovers.has(id)) await this.#handovers.get(id);
    const worker = this.workerOf(id);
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
    // The worker reopens a component that was closed meanwhile, as long as it owns it.
    return { component, isClosed: () => this.#ownerOf(id) !== worker, release };
  }

  /** A worker closes a device's components when it loses its grant. */
  evictDevice(): void {}

  async discard(id: ComponentId, removeFiles: () => Promise<void>): Promise<void> {
    const close = async () => this.#ownerOf(id)?.calls.call('discard', id);
    const removal = (this.#handovers.get(id)?.then(close) ?? close()).then(removeFiles);
    const ended = Promise.allSettled([this.#removals.get(id), removal]).then(() => {
      if (this.#removals.get(id) === ended) this.#removals.delete(id);
    });
    this.#removals.set(id, ended);
    await removal;
  }

  async shutDown(device: Device): Promise<void> {
    const { pool, grants, devices } = this.#options;
    this.isStopped = true;
    const { index } = grants.stateOf(device);
    const handedOver = Promise.all(
      [...this.#handovers].flatMap(([id, one]) => (devices.holding(id) === device ? one : [])),
    );
    const closes = pool.started.map(({ calls }) =>
      handedOver.then(() => calls.call('shutDown', index)),
    );
    this.#shutdowns.push(...closes);
    // The device stays locked until every worker is done with it, even if one has failed.
    await Promise.allSettled(closes);
    await Promise.all(closes);
  }

  #ownerOf(id: ComponentId): Worker | undefined {
    return this.#away.get(id) ?? this.#options.pool.running(objectOf(id));
  }

  #admit(id: ComponentId, writer: HostId, isRightWorker = true): void {
    const { self, admits } = this.#options;
    if (this.isStopped) throw this.#stopping();
    if (isRightWorker && admits(writer)) return;
    throw new HoldfastError('unreachable', `${self} does not serve ${id} on this connection`);
  }

  #sendLocation({ calls }: Worker, id: ComponentId): void {
    const { devices, grants } = this.#options;
    const state = { isComplete: devices.isComplete(), areAllUsable: devices.areAllUsable() };
    calls.notify('located', id, grants.stateOf(devices.holding(id)), state);
  }

  #stopping(): HoldfastError {
    return new HoldfastError('unreachable', `the daemon of ${this.#options.self} is stopping`);
  }
}
