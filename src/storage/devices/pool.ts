// The device pool of this host: the main device, which holds the registers and the journal, and any data devices. Each
// fails independently of the others.

import { type DeviceClass, defaultDeviceClass, mainDeviceName } from '../../model/device.ts';
import type { ComponentId, StoreId } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import type { DevicePort } from '../../ports/device.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { StoreUsage } from '../directory/usage.ts';
import { type DeviceFault, deadlinePart } from './dead-devices.ts';
import { type FullnessThresholds, watchFullness } from './fullness.ts';
import type { MeasuredDisk } from './measured-disk.ts';
import { currentSpace, PooledDevice, rounded, spaceOf } from './pooled-device.ts';
import {
  type DeviceReport,
  devicesOf,
  encryptionPart,
  nameOf,
  type StoreReport,
} from './report.ts';
import type { RollbackDetector } from './rollback-detector.ts';

/** A device, for code that keeps components on it. */
export interface Device {
  readonly name: string;
  /** Why the device is not used; null: it is used. */
  readonly problem: string | null;
  /** It is no longer a device of this host. It keeps its place in the pool, by which workers know the devices. */
  readonly isRemoved?: boolean;
  /** Throws while the device is not used. */
  readonly disk: LocalDisk;
  /** Components on the device. Empty for the main device, which has all that are not elsewhere. */
  readonly components: Set<ComponentId>;
}

export interface DevicePool {
  /** The main device first. */
  readonly devices: readonly Device[];
  /** The device that the component is on: the main one unless another one is known to have it. */
  holding(component: ComponentId): Device;
  /** True once the first attempt to open each device has ended: all components that this host has are known then, or
   * will not be soon. */
  isComplete(): boolean;
  /** Whether no device has a problem, so that a component which none of them has is gone. */
  areAllUsable(): boolean;
  /** Null: no such device is known. Without a store: the main device. */
  named(store: StoreId | undefined): Device | null;
  /** Called when a device is not used from now on, or is used again. */
  onChange(listener: (device: Device) => void): void;
}

/** The pool of a host that has only this device. */
export function soleDevice(disk: LocalDisk, problem: () => string | null = () => null): DevicePool {
  const main: Device = {
    name: mainDeviceName,
    get problem() {
      return problem();
    },
    disk,
    components: new Set(),
  };
  return {
    devices: [main],
    holding: () => main,
    isComplete: () => true,
    areAllUsable: () => true,
    named: () => main,
    onChange() {},
  };
}

export interface MainDevice {
  readonly disk: MeasuredDisk;
  readonly class: DeviceClass;
  readonly capacityBytes: number | null;
  readonly id: () => StoreId | null;
  /** Why the device is not used, or null. */
  readonly problem: () => string | null;
  /** Why the device takes no writes, or null. */
  readonly writeProblem: () => string | null;
  readonly fault: () => DeviceFault | null;
  readonly probeMs: () => number | null;
}

export interface HostDevices extends DevicePool {
  report(): StoreReport;
  /** Without those that are removed, or being removed. */
  dataDevices(): readonly PooledDevice[];
  /** `release` closes what is open on a device. A device that hangs is not waited for. It stays locked until it has
   * answered, so that what it still does comes before anything that the next run asks of it. */
  stop(release: (device: Device) => Promise<void>): Promise<void>;
}

/** With less free space the main device counts as full: the journal grows with each new vote. */
const minFreeBytes = 1024 * 1024;
/** How long a host waits for its devices to be opened at its start and closed at its end. A device that takes longer is
 * not lost, and the leases of the host's guests last only seconds. */
const openCloseTimeoutMs = 500;

interface PoolOptions extends Pick<Environment, 'self' | 'clock' | 'log' | 'emit'> {
  readonly cluster: string;
  readonly main: MainDevice;
  readonly ports: readonly DevicePort[];
  readonly thresholds: FullnessThresholds;
  readonly rollbacks: Pick<RollbackDetector, 'check' | 'opened'>;
  /** What a store holds, by the records. */
  readonly usage: (store: StoreId | null) => StoreUsage;
}

/** Resolves when all devices were tried, or some take too long. */
export async function openDevices(options: PoolOptions): Promise<HostDevices> {
  const { self, clock, main, rollbacks, usage, emit } = options;
  const log = options.log.child('devices');
  const listeners: ((device: Device) => void)[] = [];
  const fullnessChecks = new Map<string, ReturnType<typeof watchFullness>>();
  /** Devices that were reported as not used. */
  const reportedFailed = new Set<Device>();
  /** Devices of which the listeners know that they are not used. */
  const closed = new Set<Device>();
  const only = soleDevice(main.disk, main.problem);
  const [mainDevice] = only.devices as [Device];
  const pooled: readonly PooledDevice[] = options.ports.map(
    (port) =>
      new PooledDevice({
        port,
        clock,
        cluster: options.cluster,
        self,
        isTaken: (id, by) =>
          main.id() === id || pooled.some((one) => one !== by && one.id === id && !one.isAway),
        rollbacks,
        usage,
        onChange: changed,
        onWriteProblem: tell,
      }),
  );

  function changed(device: PooledDevice): void {
    if (device.problem === null) {
      for (const other of pooled) if (other !== device && other.id === device.id) other.forget();
    }
    const isUsed = device.problem === null;
    // Another probe of a failed device may find another reason, which is no change.
    if (!isUsed && !device.isRemoved && closed.has(device)) return;
    if (isUsed) closed.delete(device);
    else closed.add(device);
    tell(device);
    for (const listener of listeners) listener(device);
  }

  function tell(device: PooledDevice): void {
    const what = `The device ${device.name} of ${self}`;
    const problem = device.problem ?? device.writeProblem;
    if (device.isRemoved) log.info(`${what} was removed`);
    else if (problem !== null) {
      if (reportedFailed.has(device)) return;
      reportedFailed.add(device);
      log.error(`${what} is not used: ${problem}`);
      emit('storage.deviceFailed', `${what} is not used: ${problem}`);
    } else if (reportedFailed.delete(device)) {
      log.info(`${what} is used again`);
      emit('storage.deviceBack', `${what} is used again`);
    }
  }

  function checkFullness(report: DeviceReport): void {
    if (report.problem !== null && report.name !== undefined) return;
    const name = nameOf(report);
    const check = fullnessChecks.getOrInsertComputed(name, () => {
      const device = pooled.length === 0 ? `device of ${self}` : `device ${name} of ${self}`;
      return watchFullness({ device, thresholds: options.thresholds, emit });
    });
    check(report);
  }

  /** Resolves when `action` has ended for all data devices, or some take too long. */
  function withEach(action: (device: PooledDevice) => Promise<void>): Promise<void> {
    if (pooled.length === 0) return Promise.resolve();
    return untilTimeout(clock, Promise.all(pooled.map(action)));
  }

  await withEach((device) => device.start());

  return {
    devices: [mainDevice, ...pooled],
    holding: (component) => pooled.find((device) => device.components.has(component)) ?? mainDevice,
    isComplete: () => !pooled.some(({ isNew }) => isNew),
    areAllUsable: () => pooled.every(({ problem }) => problem === null),
    named: (store) => {
      if (store === undefined || store === main.id()) return mainDevice;
      return pooled.find((device) => device.id === store && !device.isLeaving) ?? null;
    },
    dataDevices: () => pooled.filter(({ isLeaving, isRemoved }) => !isLeaving && !isRemoved),
    onChange: (listener) => void listeners.push(listener),
    report() {
      const report = reportOf(options, pooled);
      for (const one of devicesOf(report)) checkFullness(one);
      return report;
    },
    async stop(release) {
      const others = withEach((device) => device.stop(release(device)));
      await release(mainDevice);
      await others;
    },
  };
}

function untilTimeout(clock: PoolOptions['clock'], work: Promise<unknown>): Promise<void> {
  return new Promise<void>((resolve) => {
    const timer = clock.after(openCloseTimeoutMs, resolve);
    void work.finally(() => timer.cancel()).then(() => resolve());
  });
}

function reportOf(options: PoolOptions, pooled: readonly PooledDevice[]): StoreReport {
  const mainFault = options.main.fault();
  const faults = [mainFault, ...pooled.map(({ fault }) => fault)];
  const deadline = (fault: DeviceFault | null) => deadlinePart(fault, faults, options.clock.now());
  const others = pooled.flatMap((device) =>
    device.isRemoved ? [] : { ...device.report(), ...deadline(device.fault) },
  );
  return {
    ...reportOfMain(options),
    ...deadline(mainFault),
    ...(others.length === 0 ? {} : { devices: others }),
  };
}

function reportOfMain({ main, usage }: PoolOptions): StoreReport {
  const latencyMs = main.disk.latencyMs();
  const probeMs = main.probeMs();
  const space = currentSpace(main.disk);
  return {
    id: main.id(),
    problem: main.problem() ?? main.writeProblem(),
    ...encryptionPart(main.disk.encryption()),
    ...spaceOf(space, main.capacityBytes, usage(main.id())),
    ...(space.freeBytes < minFreeBytes ? { isFull: true } : {}),
    ...(main.class === defaultDeviceClass ? {} : { class: main.class }),
    ...(latencyMs === null ? {} : { latencyMs: rounded(latencyMs) }),
    ...(probeMs === null ? {} : { probeMs: rounded(probeMs) }),
  };
}
