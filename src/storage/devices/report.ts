// The report on its devices that a host sends with every heartbeat.

import {
  type DeviceClass,
  defaultDeviceClass,
  type Encryption,
  mainDeviceName,
} from '../../model/device.ts';
import type { GraceReport } from '../../model/ha/keeper.ts';
import type { HostId, StoreId, VmId } from '../../model/ids.ts';
import type { SpaceOutlook } from '../../model/monitoring/device-space.ts';
import type { HostFaults } from '../../model/monitoring/host-faults.ts';
import type { ScrubReport } from '../api/inventory.ts';
import type { FullnessThresholds } from './fullness.ts';

export interface DeviceReport extends SpaceOutlook {
  /** Null: unknown, because the device could never be read and the configuration does not name its id. */
  readonly id: StoreId | null;
  /** Why the device is not used; null: it is used. */
  readonly problem: string | null;
  /** With `problem`: the time until its host takes it for dead; 0: it does. Absent: nothing says that the drive is at fault. */
  readonly deadInMs?: number;
  /** With `problem`: it only takes no writes, and salvage can read it. */
  readonly isReadable?: true;
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The part of `freeBytes` that replicas being built there may still take; absent: nothing. */
  readonly awaitedBytes?: number;
  /** What items of the recycle bin take. It is part of the free space; absent: nothing. */
  readonly binBytes?: number;
  /** What retired replicas take; absent: there are none. */
  readonly retiredBytes?: number;
  /** A configured capacity limits what is provisioned, so the device cannot be overcommitted. */
  readonly isCapped?: true;
  /** With `isCapped`: what is free in its file system. */
  readonly unusedBytes?: number;
  /** Absent: the default class. */
  readonly class?: DeviceClass;
  /** Absent: it is unknown, or the device is not used. */
  readonly encryption?: Exclude<Encryption, 'unknown'>;
  /** Absent: the main device. */
  readonly name?: string;
  /** Absent: the device is not used. */
  readonly scrub?: ScrubReport;
  /** Recent average of a small write plus its sync; absent: there was none. */
  readonly latencyMs?: number;
  /** What a probe takes, corrected for load; absent: none has succeeded yet. */
  readonly probeMs?: number;
  /** The device is much slower than its peers. `avoid`: it is the last choice for new replicas. `evacuate`: it has been
   * slow for so long that its replicas move, too. Absent: it is not slow. */
  readonly slow?: 'avoid' | 'evacuate';
}

/** The main device, which holds the registers, and the others. */
export interface StoreReport extends DeviceReport {
  /** There is no space for anything new, not even for the state of a new vote; absent: there is space. */
  readonly isFull?: true;
  /** How long a batch of the journal has taken lately; absent: so short that nobody need wait for it. */
  readonly commitMs?: number;
  /** This host's thresholds; absent: the defaults. */
  readonly thresholds?: FullnessThresholds;
  /** By the id of a device of any host: what this host's operations are going to write there. */
  readonly reservedBytes?: Readonly<Record<string, number>>;
  /** The VMs whose items of the recycle bin this host is copying; absent: there are none. */
  readonly binHolds?: readonly VmId[];
  /** Absent: there are none. */
  readonly hostFaults?: HostFaults;
  /** The host is shutting down, so its votes retreat at once. */
  readonly isShuttingDown?: true;
  /** The hosts of `graces`. Release 0.8.0 reads those only if this is there. */
  readonly awaitedDaemons?: readonly HostId[];
  /** For each host whose keeper asks this voter to wait for its daemon; absent: there are none. */
  readonly graces?: readonly GraceReport[];
  /** On all devices; absent: no device has files of a former store. */
  readonly foundReplicas?: number;
  readonly devices?: readonly DeviceReport[];
}

/** The main device first. */
export function devicesOf(report: StoreReport): readonly DeviceReport[] {
  return report.devices === undefined ? [report] : [report, ...report.devices];
}

export function deviceWith(report: StoreReport, store: StoreId): DeviceReport | null {
  if (report.id === store) return report;
  return report.devices?.find(({ id }) => id === store) ?? null;
}

export const nameOf = (device: DeviceReport): string => device.name ?? mainDeviceName;
export const classOf = (device: DeviceReport): DeviceClass => device.class ?? defaultDeviceClass;

export function encryptionPart(
  encryption: Encryption = 'unknown',
): Pick<DeviceReport, 'encryption'> {
  return encryption === 'unknown' ? {} : { encryption };
}

/** Whether both reports offer the same usable devices. */
export function haveSameDevices(a: StoreReport, b: StoreReport): boolean {
  if (a.devices === undefined && b.devices === undefined) return isSameDevice(a, b);
  const [ofA, ofB] = [devicesOf(a), devicesOf(b)];
  return ofA.length === ofB.length && ofA.every((one, index) => isSameDevice(one, ofB[index]));
}

function isSameDevice(a: DeviceReport, b: DeviceReport | undefined): boolean {
  return a.id === b?.id && a.problem === b.problem && a.encryption === b.encryption;
}
