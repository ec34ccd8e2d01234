// The state machine of one data device: missing at the start, replaced, failing, unplugged, back again. While the
// device is not in use nothing is written to it and its components are unreachable; the host's other devices are not
// affected.
//
// The device is marked failed when an operation has failed and a probe (a new file, synced) fails as well, or when its
// identity can no longer be read at its path: it was unplugged, unmounted or deleted. One bad sector is no reason: the
// replica that has it deals with that. A failed device is polled, and used again when it works. Whatever was not synced
// when it failed may be lost: its incarnation shows that.
//
// If the idle probes fail before any operation has, the device is reported as failed, so that its replicas are rebuilt.
// But it stays open for salvage, because it may have the last copy of a block.

import { attempt } from 'es-toolkit/util';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { type ComponentId, componentId, type HostId, type StoreId } from '../../model/ids.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { DevicePort, OpenedDevice } from '../../ports/device.ts';
import { DiskError, type LocalDisk } from '../../ports/disk.ts';
import { tryDevice } from '../../ports/disk-calls.ts';
import type { StoreUsage } from '../directory/usage.ts';
import { type DeviceFault, faultAfter } from './dead-devices.ts';
import { countLoss, type DeviceIdentity, readIdentity } from './identity.ts';
import { type MeasuredDisk, measured } from './measured-disk.ts';
import { ProbeTimer, watchShortages } from './probe-timer.ts';
import { type DeviceReport, encryptionPart } from './report.ts';
import type { RollbackDetector } from './rollback-detector.ts';

export const probeIntervalMs = 5000;
/** A probe that takes this many intervals means that the device does not answer. A device that has much to write, or
 * looks for another path, may be silent for minutes and loses nothing. If it were marked failed, guests that have no
 * other replica would be killed. */
export const maxProbeIntervals = 60;

export interface PooledDeviceOptions {
  readonly port: DevicePort;
  readonly clock: Clock;
  readonly cluster: string;
  readonly self: HostId;
  /** Whether another device of this host has this identity: then one is a copy of the other. */
  readonly isTaken: (id: StoreId, by: PooledDevice) => boolean;
  readonly rollbacks: Pick<RollbackDetector, 'check' | 'opened'>;
  /** What a store holds, by the records. */
  readonly usage: (id: StoreId | null) => StoreUsage;
  /** Called when the device is not used from now on (what is open on it has to be closed), or is used again. */
  readonly onChange: (device: PooledDevice) => void;
  /** Called when `writeProblem` begins. The device stays open. */
  readonly onWriteProblem: (device: PooledDevice) => void;
}

export class PooledDevice {
  /** Null until the device was read once. */
  id: StoreId | null = null;
  /** The device's place is empty, or another device is there: this one may turn up in the place of a third. */
  isAway = false;
  /** Why the device is not used; null: it is used. */
  problem: string | null = 'it is being opened';
  /** Why the device fails its probes although it is open and can be read; null: it does not. */
  writeProblem: string | null = null;
  /** Null unless `problem` or `writeProblem` is the fault of the drive. */
  fault: DeviceFault | null = null;
  /** Until the first attempt to open the device has ended, nobody knows what is on it. */
  isNew = true;
  /** It takes no new components, because it is being removed. */
  isLeaving = false;
  isRemoved = false;
  /** What the device holds, as of the last time that it could be read. */
  readonly components = new Set<ComponentId>();
  readonly #options: PooledDeviceOptions;
  #opened: OpenedDevice | null = null;
  #disk: MeasuredDisk | null = null;
  #probeTimer: ProbeTimer | null = null;
  /** Ends the tracking of the device's generation. */
  #untrack: (() => void) | null = null;
  #timer: Timer | null = null;
  /** The probe in flight, and how many intervals it has taken. */
  #probe: { intervals: number } | null = null;
  #wasShort = (): boolean => false;
  #isProbing = false;
  /** The device was not there, or did not work, at some time since the host's start. */
  #hasFailedBefore = false;
  #stopped = false;

  constructor(options: PooledDeviceOptions) {
    this.#options = options;
  }

  get name(): string {
    return this.#options.port.name;
  }

  /** Throws while the device is not used. */
  get disk(): LocalDisk {
    if (this.#disk === null)
      throw new DiskError('failed', `the device ${this.name}: ${this.problem}`);
    return this.#disk;
  }

  /** The device has turned up in another place. */
  forget(): void {
    this.id = null;
    this.components.clear();
  }

  report(): DeviceReport {
    const { port, usage } = this.#options;
    const latencyMs = this.#disk?.latencyMs() ?? null;
    const probeMs = this.#probeTimer?.durationMs() ?? null;
    const id = this.id ?? this.#configuredId();
    return {
      id,
      name: port.name,
      class: port.class,
      problem: this.problem ?? this.writeProblem,
      ...(this.writeProblem !== null && { isReadable: true }),
      ...encryptionPart(this.#disk?.encryption()),
      ...spaceOf(currentSpace(this.#disk), port.capacityBytes, usage(id)),
      ...(latencyMs === null ? {} : { latencyMs: rounded(latencyMs) }),
      ...(probeMs === null ? {} : { probeMs: rounded(probeMs) }),
    };
  }

  /** The configured id, for a device that was never read; null if that device is in another place now. */
  #configuredId(): StoreId | null {
    const { port, isTaken } = this.#options;
    return port.id === null || isTaken(port.id, this) ? null : port.id;
  }

  /** Resolves after the first attempt to open the device, whatever came of it. */
  async start(): Promise<void> {
    this.#timer = this.#options.clock.after(probeIntervalMs, () => this.#poll());
    await this.#begin().finally(() => {
      this.isNew = false;
    });
  }

  /** Resolves when the device is free for others, which is once nothing uses it any more. */
  async stop(unused: Promise<void>): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await unused.catch(() => undefined);
    this.#release();
  }

  async fstabLine(): Promise<string | null> {
    return (await this.#options.port.fstabLine?.()) ?? null;
  }

  /** Deletes the device from the configuration, and closes it for good. If that rejects, the device stays in use. */
  async remove(): Promise<void> {
    this.isLeaving = true;
    await this.#options.port.remove().finally(() => {
      this.isLeaving = false;
    });
    if (this.#stopped) return;
    this.#timer?.cancel();
    this.#release();
    this.isRemoved = true;
    this.fault = null;
    this.forget();
    this.#setProblem('it was removed');
    this.#stopped = true;
  }

  #poll(): void {
    this.#timer = this.#options.clock.after(probeIntervalMs, () => this.#poll());
    if (this.#probe === null) return void this.#begin();
    this.#probe.intervals = this.#wasShort() ? 0 : this.#probe.intervals + 1;
    if (this.#probe.intervals >= maxProbeIntervals && this.#disk !== null) {
      this.#markFailed('it does not answer');
    }
  }

  async #begin(): Promise<void> {
    const probe = { intervals: 0 };
    this.#probe = probe;
    try {
      if (this.#disk === null) await this.#open();
      else await this.#check(this.#disk);
    } finally {
      this.#probe = null;
    }
  }

  async #open(): Promise<void> {
    let opened: OpenedDevice | null = null;
    try {
      opened = await this.#options.port.open();
      const { disk } = opened;
      await disk.settled;
      let identity = await readIdentity(disk);
      this.isAway = identity.device !== this.id;
      this.#assertMine(identity);
      if (this.#hasFailedBefore) {
        // Nothing is written to a device that is refused.
        await this.#options.rollbacks.check(disk, identity.device);
        await probeDevice(disk);
        identity = await countLoss(disk, identity);
      }
      const held = await componentsOn(disk);
      this.#untrack = await this.#options.rollbacks.opened(disk, identity.device, (error) =>
        this.#markFailed(error.message),
      );
      if (this.#stopped) return this.#release(opened);
      this.#use(opened, identity, held);
    } catch (error) {
      this.isAway ||= isMissing(error);
      this.#release(opened);
      // If somebody still has the device, such as an earlier run of this daemon that hangs, nothing is lost by that.
      if (!isError(error, 'conflict')) this.#hasFailedBefore = true;
      this.#noteFault(error);
      this.#setProblem(this.#reasonOf(error));
    }
  }

  #use(opened: OpenedDevice, identity: DeviceIdentity, held: readonly ComponentId[]): void {
    const { disk } = opened;
    if (this.#options.isTaken(identity.device, this)) {
      throw damaged(`another device of this host has the same id, ${identity.device}`);
    }
    const incarnation = `${disk.incarnation}/${identity.losses}`;
    this.#opened = opened;
    this.#disk = measured(disk, this.#options.clock, (error) => this.#onError(error), incarnation);
    this.#probeTimer = new ProbeTimer(this.#options.clock, this.#disk.load, disk);
    this.#wasShort = watchShortages(disk);
    this.id = identity.device;
    this.isAway = false;
    this.fault = null;
    this.components.clear();
    for (const id of held) this.components.add(id);
    this.#setProblem(null);
  }

  #assertMine({ cluster, host }: DeviceIdentity): void {
    const { self } = this.#options;
    if (cluster !== this.#options.cluster) {
      throw damaged(`it belongs to cluster ${cluster} and is left untouched`);
    }
    if (host !== self) {
      const what = `it belongs to host ${host} and is left untouched`;
      throw damaged(
        `${what}; if ${host} is lost, take it over with "holdfast host add-device --adopt"`,
      );
    }
  }

  /** Checks that the device is still in its place: an unmounted or removed device still takes writes to open files. */
  async #check(disk: MeasuredDisk): Promise<void> {
    try {
      const { device } = await readIdentity(disk);
      // If the device hangs, its identity may come out of the machine's memory, so a durable write is tried, too.
      if (disk.syncingMs() >= probeIntervalMs) await probeDevice(this.#opened?.disk ?? disk);
      if (this.#disk !== disk) return;
      if (device === this.id) return this.#timeProbe();
      this.#markFailed(`device ${device} is in its place`);
    } catch (error) {
      if (this.#disk === disk) this.#failWith(error);
    }
  }

  /** Without the verdict of this probe, a dead device with only idle replicas would go unnoticed. */
  #timeProbe(): void {
    const disk = this.#opened?.disk;
    if (disk === undefined || this.#stopped || this.#probeTimer?.isRunning !== false) return;
    this.#probeTimer
      .time(() => probeDevice(disk))
      .catch(() => (this.#opened?.disk === disk ? probeDevice(disk) : undefined)) // one error is not a failure
      .then(
        () => this.#noteProbe(disk, null),
        (error: unknown) => this.#noteProbe(disk, error),
      );
  }

  #noteProbe(disk: LocalDisk, error: unknown): void {
    if (this.#opened?.disk !== disk || this.#stopped) return;
    const before = this.writeProblem;
    if (error instanceof DiskError && error.kind === 'failed') {
      this.#noteFault(error);
      this.writeProblem = `it takes no writes: ${error.message}`;
      if (before === null) this.#options.onWriteProblem(this);
    } else if (error === null && before !== null) {
      // It works again but may have lost writes, so it is opened anew, with another incarnation.
      this.fault = null;
      this.#markFailed(before);
    }
  }

  #onError(error: DiskError): void {
    const disk = this.#disk;
    if (error.kind !== 'failed' || disk === null || this.#isProbing) return;
    // The rebuild tries to write to the replicas here, and must not close the device to salvage.
    if (this.writeProblem !== null) return;
    this.#isProbing = true;
    probeDevice(this.#opened?.disk ?? disk)
      .catch((failure: unknown) => {
        if (this.#disk === disk) this.#failWith(failure);
      })
      .finally(() => {
        this.#isProbing = false;
      });
  }

  #failWith(error: unknown): void {
    this.#noteFault(error);
    this.#markFailed(this.#reasonOf(error));
  }

  #noteFault(error: unknown): void {
    const nowMs = this.#options.clock.now();
    this.fault = faultAfter(this.fault, error, { nowMs, wasRead: this.id !== null });
  }

  #markFailed(reason: string): void {
    // A device that is being stopped stays locked until nothing is under way there: what fails first says nothing about
    // the rest.
    if (this.#stopped) return;
    this.#hasFailedBefore = true;
    this.#release();
    this.#setProblem(reason);
  }

  #release(opened = this.#opened): void {
    this.#disk = null;
    this.writeProblem = null;
    this.#probeTimer = null;
    this.#untrack?.();
    this.#untrack = null;
    this.#opened = null;
    // The descriptor is released even if this fails: close(2) only reports what the device has refused before.
    attempt(() => opened?.close());
  }

  #setProblem(problem: string | null): void {
    if (this.problem === problem || this.#stopped) return;
    this.problem = problem;
    this.#options.onChange(this);
  }

  #reasonOf(error: unknown): string {
    if (isMissing(error)) {
      return this.id === null
        ? 'no Holdfast device found; it is not mounted, or it is new ("holdfast host add-device")'
        : 'it has disappeared; it was unmounted, unplugged or deleted';
    }
    return asHoldfastError(error).message;
  }
}

/** Like `tryDevice`, but a full device counts as working. */
export async function probeDevice(disk: LocalDisk): Promise<void> {
  try {
    await tryDevice(disk);
  } catch (error) {
    if (!(error instanceof DiskError && error.kind === 'full')) throw error;
  }
}

/** Components that have any file on the device. One without a head is half-created or half-removed. */
export async function componentsOn(disk: LocalDisk): Promise<ComponentId[]> {
  const names = await disk.list('components');
  const ids = names.map((name) => name.replace(/^components\/|\.(head|data|ring|draft)$/g, ''));
  return [...new Set(ids)].map(componentId);
}

export type DeviceUsage = StoreUsage & { readonly binBytes?: number };

export function spaceOf(
  { totalBytes, freeBytes: emptyBytes }: ReturnType<typeof currentSpace>,
  capacityBytes: number | null,
  { placedBytes, awaitedBytes, binBytes = 0 }: DeviceUsage,
): Pick<
  DeviceReport,
  'totalBytes' | 'freeBytes' | 'awaitedBytes' | 'isCapped' | 'unusedBytes' | 'binBytes'
> {
  const freeBytes = binBytes === 0 ? emptyBytes : Math.min(totalBytes, emptyBytes + binBytes);
  // With a capacity limit, space is free that no component may come to take; without one, space that none has taken.
  const notPlacedBytes =
    capacityBytes === null ? Number.POSITIVE_INFINITY : capacityBytes - placedBytes;
  const free = Math.max(0, Math.min(freeBytes, notPlacedBytes));
  const awaited = free - Math.min(freeBytes - awaitedBytes, notPlacedBytes);
  return {
    totalBytes: Math.min(totalBytes, capacityBytes ?? totalBytes),
    freeBytes: free,
    ...(binBytes > 0 && { binBytes }),
    ...(awaited > 0 ? { awaitedBytes: awaited } : {}),
    ...(capacityBytes === null ? {} : { isCapped: true, unusedBytes: freeBytes }),
  };
}

/** Zero for a device that is not used. */
export function currentSpace(disk: LocalDisk | null): { totalBytes: number; freeBytes: number } {
  try {
    if (disk !== null) return { ...disk.space() };
  } catch {
    // Whoever uses the device next finds out why.
  }
  return { totalBytes: 0, freeBytes: 0 };
}

export const rounded = (ms: number): number => Math.round(ms * 100) / 100;

const isMissing = (error: unknown): boolean =>
  error instanceof DiskError && error.kind === 'missing';

function damaged(why: string): HoldfastError {
  return new HoldfastError('store-damaged', why);
}
