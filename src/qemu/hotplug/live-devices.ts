// Changes to the devices of a running guest: vCPUs, memory, disks, their limits, CD-ROM drives, NICs and USB devices.
// The desired state is written to the launch record first, and reconciled whenever the monitor connects. So a new daemon completes what an
// earlier one was doing when it died.

import type { DiskLimits } from '../../model/disk-limits.ts';
import { isError } from '../../model/errors.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { VmSize } from '../../model/vm/machine-settings.ts';
import type { Nic } from '../../model/vm/nic.ts';
import type { PortRulesByCard } from '../../model/vm/port-rules.ts';
import { type CdromName, cdromNames } from '../../model/vm/vm.ts';
import type { Timer } from '../../ports/clock.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { GuestDevices } from '../../ports/hypervisor/guest-devices.ts';
import { addImage, closeImage, drivesOf, isInDrive, updateDrive } from '../devices/cdrom.ts';
import { nicUnusable } from '../devices/nic-problems.ts';
import { refuseWhileMigrating } from '../guest-access.ts';
import { importDisk } from '../jail/sockets.ts';
import { LiveUsb, type LiveUsbOptions } from '../passthrough/live-usb.ts';
import { throttle } from '../qmp/throttle.ts';
import { guestFailed } from '../run-files.ts';
import { plugIn } from './absent-disk.ts';
import { LiveNics, type LiveNicsOptions } from './live-nics.ts';
import { LiveSize } from './live-size.ts';

interface LiveDevicesOptions extends LiveUsbOptions, LiveNicsOptions {
  /** A process guest cannot. */
  readonly canThrottle: boolean;
}

const retryMs = 5000;
/** RARP broadcasts with the guest's MAC addresses: one at once, and four more within a second. */
const announcement = { initial: 50, step: 100, max: 550, rounds: 5 };

export class LiveDevices implements GuestDevices {
  readonly #nics: LiveNics;
  readonly #size: LiveSize;
  readonly #usb: LiveUsb;
  readonly #options: LiveDevicesOptions;
  /** Each change takes several commands, which must not interleave with those of another. */
  readonly #changes = new Mutex();
  #attached: Promise<unknown> = Promise.resolve();
  #retry: Timer | null = null;

  constructor(options: LiveDevicesOptions) {
    this.#options = options;
    this.#nics = new LiveNics(options);
    this.#size = new LiveSize(options);
    this.#usb = new LiveUsb(options, this.#changes);
  }

  /** The outcome of the latest attempt to attach the taps and the USB devices; rejects with `path-unusable`. */
  get attached(): Promise<unknown> {
    return this.#attached;
  }

  /** To be called when the monitor has connected, by which time QEMU has created the taps, and after a resume. */
  reconcile(): void {
    const { vm, clock, log, isRunning } = this.#options;
    this.#retry?.cancel();
    if (!isRunning()) return;
    // A failure to announce must not fail a start: the guest may have been paused meanwhile.
    const network = this.#changes.run(() => this.#attachTaps());
    this.#attached = Promise.all([network, this.#usb.reconcile()]);
    const announced = network.then(() => this.announce());
    const limited = this.#changes.run(() => this.#throttle());
    Promise.all([
      this.#attached,
      announced,
      limited,
      this.#changes.run(() => this.#updateDrive()),
    ]).catch((error: unknown) => {
      if (!isRunning()) return;
      const level = isError(error, 'unreachable') ? 'debug' : 'warn';
      log[level]("cannot set up the guest's devices; will retry", { vm, error: String(error) });
      this.#retry?.cancel();
      this.#retry = clock.after(retryMs, () => this.reconcile());
    });
  }

  /** QEMU loads a module at its first use, and refuses one of another build. So it loads those of hot-plugged devices before
   * an update can replace them. */
  loadModules(): void {
    const load = async (): Promise<unknown> =>
      this.#options.qmp().execute('device-list-properties', { typename: 'usb-host' });
    load().catch(() => undefined); // a hot-plug says why
  }

  /** For a change of the host's bridges. A card that cannot be attached does not keep the others from it. */
  async reconnect(): Promise<void> {
    const { record, rules } = this.#options;
    await this.#changes.run(async () => {
      for (const tap of record()?.taps ?? [])
        await rules.attach(tap, { mayStayDown: true }).catch((error) => this.#warn(error));
    });
    await this.announceIfRunning();
  }

  /** A guest that is paused announces itself when it resumes. One that is migrating still runs here, and cannot draw traffic
   * away from its target: QEMU sends no frame once it has stopped the guest (qemu_can_send_packet). */
  async announceIfRunning(): Promise<void> {
    if (this.#options.isRunning()) await this.announce().catch((error) => this.#warn(error));
  }

  #warn(error: unknown): void {
    const { vm, log, isRunning } = this.#options;
    if (isRunning()) log.warn("cannot reconnect the guest's network", { vm, error: String(error) });
  }

  attachDisk(served: ServedDisk): Promise<void> {
    return this.#changes.run(async () => {
      const { record, save } = this.#options;
      const qmp = this.#options.qmp();
      refuseWhileMigrating(this.#options);
      const isIso = cdromNames.some((name) => name === served.name);
      if (isIso && !isInDrive(record(), served.name))
        throw guestFailed('its guest was started without this drive');
      const disk = await importDisk(record()?.jail, served);
      const before = record()?.disks ?? [];
      await save({
        disks: [...new Set([...before, disk.name])],
        ...(isIso && this.#unconfirmed(disk.name)),
      });
      try {
        if (isInDrive(record(), disk.name)) await addImage(qmp, disk);
        else await plugIn(qmp, disk, record()?.physicalBlockBytes ?? 512, record()?.machine);
      } catch (error) {
        if (isError(error, 'guest-failed')) await save({ disks: before });
        throw error;
      }
      if (isInDrive(record(), disk.name)) await this.#updateDrive();
      else await this.#throttle();
    });
  }

  /** For a guest that is paused or not connected yet, the change is recorded and applied as soon as possible. */
  setCdromEjected(ejected: boolean, drive: CdromName = 'cdrom'): Promise<void> {
    return this.#changes.run(async () => {
      const { vm, record, save } = this.#options;
      const cdrom = record()?.[drive];
      if (cdrom === undefined && ejected) return;
      if (cdrom === undefined) throw guestFailed(`VM ${vm} was started without a CD-ROM drive`);
      if (cdrom.ejected !== ejected) {
        refuseWhileMigrating(this.#options);
        await save({ [drive]: { ...cdrom, ejected } });
      }
      await this.#updateDrive().catch((error: unknown) => {
        if (!isError(error, 'not-running') && !isError(error, 'unreachable')) throw error;
      });
    });
  }

  closeIso(id: CdromName): Promise<void> {
    return this.#changes.run(async () => {
      const { qmp, record, save } = this.#options;
      const drive = record()?.[id];
      if (drive === undefined) return;
      refuseWhileMigrating(this.#options);
      await save(this.#unconfirmed(drive.disk));
      await closeImage(qmp(), { ...drive, id });
      const disks = (record()?.disks ?? []).filter((name) => name !== drive.disk);
      await save({ disks, [id]: { ...drive, ejected: false } });
    });
  }

  /** Counts the disk among those that the guest was started without, so that a migration asks QEMU about it. */
  #unconfirmed(disk: string) {
    const machine = this.#options.record()?.machine;
    if (machine === undefined || machine.absentDisks.includes(disk)) return {};
    return { machine: { ...machine, absentDisks: [...machine.absentDisks, disk] } };
  }

  setDiskLimits(limits: Readonly<Record<string, DiskLimits>>): Promise<boolean> {
    return this.#changes.run(async () => {
      const { record, save } = this.#options;
      const lifted = Object.keys(record()?.diskLimits ?? {}).map((disk) => [disk, {}]);
      const diskLimits = { ...Object.fromEntries(lifted), ...limits };
      if (Object.keys(diskLimits).length > 0) await save({ diskLimits });
      return (await this.#throttle()).every((disk) => limits[disk] === undefined);
    });
  }

  setPortRules(rules: PortRulesByCard): Promise<void> {
    return this.#options.rules.change(rules);
  }

  setUsb(requests: readonly string[]): Promise<readonly string[]> {
    return this.#usb.set(requests);
  }

  nics(): Promise<readonly Nic[]> {
    return this.#changes.run(() => this.#nics.settle());
  }

  addNic(nic: Nic): Promise<void> {
    return this.#changeHardware(() => this.#nics.add(nic));
  }

  removeNic(name: string): Promise<void> {
    return this.#changeHardware(() => this.#nics.requestRemoval(name));
  }

  size(): Promise<VmSize> {
    return this.#changes.run(() => this.#size.size());
  }

  grow(size: VmSize): Promise<void> {
    return this.#changeHardware(() => this.#size.grow(size));
  }

  #changeHardware(change: () => Promise<void>): Promise<void> {
    return this.#changes.run(async () => {
      refuseWhileMigrating(this.#options);
      await change();
    });
  }

  /** Runs the task when no device is being changed, and the launch record lists the devices that the guest has. */
  betweenChanges<T>(task: () => Promise<T>): Promise<T> {
    return this.#changes.run(async () => {
      await this.#nics.settle();
      await this.#size.settle();
      return task();
    });
  }

  async #updateDrive(): Promise<void> {
    const { qmp, record } = this.#options;
    for (const drive of drivesOf(record())) await updateDrive(qmp(), drive);
  }

  /** Returns the disks that are not attached. */
  async #throttle(): Promise<string[]> {
    const { qmp, record, canThrottle } = this.#options;
    const limits = record()?.diskLimits;
    return limits === undefined || !canThrottle ? [] : throttle(qmp(), limits);
  }

  async #attachTaps(): Promise<void> {
    const { vm, host, record, isRunning } = this.#options;
    // Only a card that was hot-plugged may have no tap.
    if (record()?.machine?.nicLayout !== undefined) await this.#nics.settle();
    for (const tap of record()?.taps ?? []) {
      if (!isRunning()) return;
      await this.#options.rules.attach(tap).catch((error: Error) => {
        throw nicUnusable(vm, tap.nic, host, error.message);
      });
    }
  }

  /** Tells the network's switches where the guest's addresses are. */
  async announce(): Promise<void> {
    const { record, qmp } = this.#options;
    if (record()?.migration === 'incoming') return;
    if ((record()?.taps ?? []).length > 0) await qmp().execute('announce-self', announcement);
  }
}
