// The host's devices as a worker sees them. The control thread owns their state: it decides whether a device is used and
// which components are on it. A worker only opens files there, and reports errors and load.

import type { ComponentId } from '../../../model/ids.ts';
import { DiskError, type LocalDisk } from '../../../ports/disk.ts';
import type { WorkerPorts } from '../../../ports/workers.ts';
import { type MeasuredDisk, measured } from '../../devices/measured-disk.ts';
import type { Device, DevicePool } from '../../devices/pool.ts';
import type { Calls } from '../calls.ts';
import type {
  ControlProcedures,
  DeviceGrant,
  DeviceState,
  Handle,
  PoolState,
} from '../procedures.ts';

export interface Grant {
  readonly handle: Handle;
  readonly disk: MeasuredDisk;
  settle(incarnation: string): void;
  close(): void;
}

class GrantedDevice implements Device {
  readonly name: string;
  problem: string | null = null;
  /** Those that this worker has asked for. */
  readonly components = new Set<ComponentId>();
  grant: Grant | null = null;

  constructor(name: string) {
    this.name = name;
  }

  get disk(): LocalDisk {
    if (this.grant !== null) return this.grant.disk;
    throw new DiskError('failed', `the device ${this.name}: ${this.problem}`);
  }
}

export class GrantedDevices
  implements Pick<DevicePool, 'devices' | 'holding' | 'isComplete' | 'areAllUsable'>
{
  readonly devices: GrantedDevice[] = [];
  readonly #ports: WorkerPorts;
  readonly #control: Calls<ControlProcedures>;
  #pool: PoolState = { isComplete: false, areAllUsable: false };

  constructor(ports: WorkerPorts, control: Calls<ControlProcedures>) {
    this.#ports = ports;
    this.#control = control;
  }

  holding(component: ComponentId): Device {
    return this.devices.find(({ components }) => components.has(component)) ?? this.at(0);
  }

  isComplete(): boolean {
    return this.#pool.isComplete;
  }

  areAllUsable(): boolean {
    return this.#pool.areAllUsable;
  }

  at(index: number): GrantedDevice {
    const device = this.devices[index];
    if (device === undefined) throw new Error(`the worker knows no device ${index}`);
    return device;
  }

  grants(): Grant[] {
    return this.devices.flatMap(({ grant }) => grant ?? []);
  }

  change({ index, name, problem }: DeviceState, grant: DeviceGrant | null): Device {
    const device = (this.devices[index] ??= new GrantedDevice(name));
    device.problem = problem;
    device.grant?.close();
    device.grant = grant === null ? null : this.#open(grant);
    return device;
  }

  locate(component: ComponentId, { index, problem }: DeviceState, pool: PoolState): void {
    this.forget(component);
    // The main device has all components that are not elsewhere.
    if (index > 0) this.at(index).components.add(component);
    this.at(index).problem = problem;
    this.#pool = pool;
  }

  forget(component: ComponentId): void {
    for (const { components } of this.devices) components.delete(component);
  }

  #open({ handle, shared }: DeviceGrant): Grant {
    const opened = this.#ports.openDevice(shared);
    const report = ({ kind, message }: DiskError) =>
      this.#control.notify('deviceError', handle, kind, message);
    let incarnation = '';
    let onSettled = () => {};
    const disk: MeasuredDisk = {
      ...measured(opened.disk, this.#ports.clock, report),
      get incarnation() {
        return incarnation;
      },
      settled: new Promise((resolve) => {
        onSettled = resolve;
      }),
    };
    const settle = (final: string) => {
      incarnation = final;
      onSettled();
    };
    return { handle, disk, settle, close: () => opened.close() };
  }
}
