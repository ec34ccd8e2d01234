// Opens a VM's disks for its guest, and kills the guest if one of them loses acknowledged writes.

import { imagesOf } from '../model/vm/vm.ts';
import type { OpenDisks, ParkedDisks } from '../storage/api/storage.ts';
import { hotplugAbsentDisks } from './absent-disks.ts';
import type { RunnerContext } from './context.ts';
import { changeHardware, type LocalVm, type LocalVms } from './local-vms.ts';
import type { Teardown } from './teardown.ts';

export class GuestDisks {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #teardown: Teardown;

  constructor(context: RunnerContext, vms: LocalVms, teardown: Teardown) {
    this.#context = context;
    this.#vms = vms;
    this.#teardown = teardown;
  }

  /** `runningWithout`: for a guest that runs already, the disks that it was started without. */
  async open(entry: LocalVm, runningWithout?: readonly string[]): Promise<OpenDisks> {
    return this.#context.storage.openDisks(entry.vm, {
      epoch: entry.epoch,
      guestRuns: runningWithout !== undefined,
      ...(runningWithout === undefined ? {} : { without: runningWithout }),
      onWritesLost: () => this.#writesLost(entry),
    });
  }

  /** Opens the disks of a guest that has migrated here, in `entry.reopening`. */
  openParked(entry: LocalVm, parked: ParkedDisks): void {
    const options = { epoch: entry.epoch, onWritesLost: () => this.#writesLost(entry) };
    entry.reopening = parked.open(options).then((disks) => {
      entry.disks = disks;
    });
    entry.reopening.catch(() => undefined); // whoever waits for it handles that
  }

  /** Hot-plugs these disks as soon as they can be opened. See `Hotplug` for `unconfirmed`. */
  hotplugLater(
    entry: LocalVm,
    absent: readonly string[],
    unconfirmed: readonly string[] = [],
  ): void {
    const { vm, name, epoch, guest, disks } = entry;
    if (guest === null || disks === null) return;
    hotplugAbsentDisks(this.#context, {
      ...{ vm: { vm, name, epoch }, guest, disks, absent, unconfirmed },
      // The target of a migration has built the machine as it was. And QEMU drains all disks for a hot-plug, so it
      // would stall until Ceph is back.
      mustWait: () => entry.migratingTo !== null || this.#waitsForCeph(entry),
      track: (change) => changeHardware(entry, change),
      isOver: () => this.#vms.isStopping(entry) || entry.guest !== guest || entry.disks !== disks,
    });
  }

  #waitsForCeph({ vm }: LocalVm): boolean {
    const { storage, storages } = this.#context;
    return storages.problemOf(imagesOf(storage.vm(vm)?.spec.disks ?? [])) !== null;
  }

  /** The guest relies on the lost writes, so it must not continue. */
  #writesLost(entry: LocalVm): void {
    const { emit, log } = this.#context;
    // The guest's process may be coming up. The start kills it once it is there, before the lock is released.
    if (entry.life.is('starting')) return entry.start?.cancel('writesLost');
    // A reset would be faster, but it would wait for replies that the disk must not send any more.
    const lost = 'a disk lost acknowledged writes that were not flushed';
    emit('vm.exited', `VM ${entry.name} was killed: ${lost}`, entry);
    const wasStopping = this.#vms.isStopping(entry);
    this.#teardown.crashed(entry);
    // The teardown kills the guest too, but for an adopted guest it is queued behind the opening of all its disks.
    if (!wasStopping) entry.guest?.kill().catch((error: unknown) => log.debug(String(error)));
  }
}
