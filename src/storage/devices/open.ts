// Opens the devices of this host at its start: first the journal on the main device, then the data devices.

import { type DeviceClass, defaultDeviceClass } from '../../model/device.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type Build, thisBuild } from '../../model/feature-level.ts';
import type { HostFaults } from '../../model/monitoring/host-faults.ts';
import type { Environment } from '../../peer/environment.ts';
import type { DevicePort } from '../../ports/device.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { Usage } from '../directory/usage.ts';
import { fromDisk } from '../journal/disk-errors.ts';
import { type Journal } from '../journal/journal.ts';
import { LostVotes } from '../journal/lost-votes.ts';
import { openJournal } from '../journal/open-journal.ts';
import { defaultThresholds, type FullnessThresholds } from './fullness.ts';
import { type MainDeviceWatch, watchMainDevice } from './main-device.ts';
import type { MeasuredDisk } from './measured-disk.ts';
import { type HostDevices, openDevices } from './pool.ts';
import type { OnRollback, RollbackDetector } from './rollback-detector.ts';

/** Folder on the main device that holds the host's votes. */
export const storeFolder = 'registers';

export interface DeviceOptions {
  /** The cluster's name, by which data devices are recognised as its own. */
  readonly cluster: string;
  /** The main device holds the registers, the journal and components. */
  readonly disk: LocalDisk;
  /** Class of the main device; absent: the default class. */
  readonly diskClass?: DeviceClass;
  /** Data devices hold components only. */
  readonly devices?: readonly DevicePort[];
  /** Most bytes that components may use on the main device; null: no limit. */
  readonly capacityBytes: number | null;
  /** How full a device may get before it is reported, and before it takes no new objects; absent: the defaults. */
  readonly thresholds?: FullnessThresholds;
  /** When the journal reserves its space; see `JournalBounds.spareAfterMs`. Absent: late, which spares short-lived hosts the writes. */
  readonly spareAfterMs?: number;
  /** The store gets at least this floor when it is opened. */
  readonly floor?: number;
  /** The build that opens the store; absent: this one. */
  readonly build?: Build;
  /** Reported to the other hosts along with the devices. */
  readonly hostFaults?: (() => HostFaults | null) | undefined;
  /** Called when the main device turns out to be rolled back: the host must not answer any more requests. */
  readonly onRollback: OnRollback;
}

export interface OpenContext
  extends Pick<Environment, 'self' | 'clock' | 'random' | 'log' | 'emit'> {
  /** The main device, with its latency measured. */
  readonly disk: MeasuredDisk;
  readonly rollbacks: RollbackDetector;
}

/** Returns the journal of this host's store, or the reason why the store must not be used. */
export async function openMainStore(
  options: DeviceOptions,
  { self, clock, random, log, disk, rollbacks }: OpenContext,
): Promise<Journal | HoldfastError> {
  let journal: Journal | null = null;
  try {
    journal = await openJournal({
      disk,
      folder: storeFolder,
      host: self,
      random,
      clock,
      log,
      floor: options.floor ?? 0,
      build: options.build ?? thisBuild,
      bounds: options.spareAfterMs === undefined ? {} : { spareAfterMs: options.spareAfterMs },
    });
    const { store } = journal.superblock.state;
    await rollbacks.opened(disk, store, options.onRollback, journal).catch((error: unknown) => {
      throw fromDisk(error, 'reading the generation of the store');
    });
    return journal;
  } catch (error) {
    await journal?.close();
    if (error instanceof HoldfastError && error.code !== 'bad-request') {
      const failure = error instanceof LostVotes ? await rollbacks.explain(disk, error) : error;
      log.error(failure.message);
      return failure;
    }
    throw error;
  }
}

/** Why the store is not used until the next start, or null. */
export function storeFailure(journal: Journal | HoldfastError): HoldfastError | null {
  return journal instanceof HoldfastError ? journal : journal.failure;
}

/** Opens the data devices, and returns them in one pool with the main device. The watch is not started yet. */
export async function openPool(
  options: DeviceOptions,
  context: OpenContext,
  journal: Journal | HoldfastError,
  usage: Usage,
): Promise<{ readonly devices: HostDevices; readonly mainDevice: MainDeviceWatch }> {
  const { self, clock, log, disk, emit } = context;
  const opened = journal instanceof HoldfastError ? null : journal;
  const mainDevice = watchMainDevice({
    clock,
    disk: options.disk,
    load: disk.load,
    journal: opened,
    onChange(problem) {
      const isBack = problem === null;
      const text = `The main device of ${self} ${isBack ? 'accepts writes again' : `accepts no writes: ${problem}`}`;
      log[isBack ? 'info' : 'error'](text);
      emit(isBack ? 'storage.deviceBack' : 'storage.deviceFailed', text);
    },
  });
  const devices = await openDevices({
    ...context,
    cluster: options.cluster,
    main: {
      disk,
      class: options.diskClass ?? defaultDeviceClass,
      capacityBytes: options.capacityBytes,
      id: () => opened?.superblock.state.store ?? null,
      problem: () => storeFailure(journal)?.message ?? null,
      writeProblem: mainDevice.writeProblem,
      fault: mainDevice.fault,
      probeMs: mainDevice.probeMs,
    },
    ports: options.devices ?? [],
    thresholds: options.thresholds ?? defaultThresholds,
    usage: usage.of,
  });
  return { devices, mainDevice };
}
