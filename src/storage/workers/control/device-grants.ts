// Lends the host's devices to the workers. The control thread alone decides whether a device is used. It learns of the
// workers' errors and load, and tells each worker how much the others have waited for a device.

import { DiskError, type LocalDisk } from '../../../ports/disk.ts';
import { type Contention, sumOfContention } from '../../component/scheduling/device-queues.ts';
import type { MeasuredDisk } from '../../devices/measured-disk.ts';
import type { Device, DevicePool } from '../../devices/pool.ts';
import type { DeviceState, DeviceUse, Handle } from '../procedures.ts';
import type { Worker, WorkerPool } from './worker-pool.ts';

interface Grant {
  readonly handle: Handle;
  readonly disk: MeasuredDisk;
  /** By worker: the delayed cost that the others have reported, and that it has not been told yet. */
  readonly credits: Map<Worker, number>;
  readonly contention: Map<Worker, Contention>;
}

export class DeviceGrants {
  readonly #devices: DevicePool;
  readonly #workers: WorkerPool;
  readonly #grants = new Map<Device, Grant>();

  constructor(devices: DevicePool, workers: WorkerPool) {
    this.#devices = devices;
    this.#workers = workers;
    for (const device of devices.devices) this.#renew(device);
    devices.onChange((device) => {
      this.#renew(device);
      for (const worker of workers.started) this.#send(worker, device);
    });
  }

  stateOf(device: Device): DeviceState {
    const { name, problem } = device;
    return { index: this.#devices.devices.indexOf(device), name, problem };
  }

  started(worker: Worker): void {
    for (const device of this.#devices.devices) this.#send(worker, device);
  }

  /** An error under a grant that has ended says nothing about the device as it is now. */
  failed(handle: Handle, kind: DiskError['kind'], message: string): void {
    this.#find(handle)?.disk.reportError(new DiskError(kind, message));
  }

  reported(worker: Worker, uses: readonly DeviceUse[]): void {
    for (const use of uses) {
      const grant = this.#find(use.grant);
      if (grant === undefined) continue;
      grant.disk.include(worker.index, use);
      grant.contention.set(worker, use.contention);
      if (use.delayedCost === 0) continue;
      for (const other of this.#workers.started) {
        if (other === worker) continue;
        grant.credits.set(other, (grant.credits.get(other) ?? 0) + use.delayedCost);
      }
    }
  }

  takeCredits(worker: Worker): [Handle, number][] {
    const taken: [Handle, number][] = [];
    for (const { handle, credits } of this.#grants.values()) {
      if (credits.has(worker)) taken.push([handle, credits.get(worker) ?? 0]);
      credits.delete(worker);
    }
    return taken;
  }

  contentionBeside(worker: Worker): [Handle, Contention][] {
    return [...this.#grants.values()].map(({ handle, contention }) => [
      handle,
      sumOfContention([...contention].flatMap(([one, its]) => (one === worker ? [] : its))),
    ]);
  }

  #find(handle: Handle): Grant | undefined {
    return [...this.#grants.values()].find((grant) => grant.handle === handle);
  }

  #renew(device: Device): void {
    this.#grants.delete(device);
    // The main device is never taken out of use: its `problem` only refuses new writers.
    if (device.problem !== null && device !== this.#devices.devices[0]) return;
    const disk = measuredOf(device.disk);
    this.#grants.set(device, {
      handle: this.#workers.newHandle(),
      disk,
      credits: new Map(),
      contention: new Map(),
    });
  }

  #send({ calls }: Worker, device: Device): void {
    const grant = this.#grants.get(device);
    if (grant === undefined) return calls.notify('deviceChanged', this.stateOf(device), null);
    const { handle, disk } = grant;
    calls.notify('deviceChanged', this.stateOf(device), { handle, shared: disk.share() });
    void disk.settled.then(() => calls.notify('deviceSettled', handle, disk.incarnation));
  }
}

function measuredOf(disk: LocalDisk): MeasuredDisk {
  if (!('include' in disk)) throw new Error('the disks of a pool with workers are measured');
  return disk as MeasuredDisk;
}
