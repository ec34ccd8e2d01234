// Adds disks to VMs and removes them. A running guest follows the VM's record: it gets a disk after the commit, and loses
// one before it. The safety argument is in docs/internals/protocols/disk-changes.md.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import { assertNoSnapshots } from '../../model/snapshots/chain.ts';
import { locationOf } from '../../model/storage/disk-move.ts';
import { freeDiskNames, withAddedDisk, withRemovedDisk } from '../../model/vm/disk-list.ts';
import { imageNameOf } from '../../model/vm/rbd-disk.ts';
import { type DiskSpec, imagesOf, isRbdDisk, isScratch } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { DiskHotplug } from '../../ports/hypervisor/disk-hotplug.ts';
import type { OpenDisks, VmView } from '../../storage/api/storage.ts';
import type { AddedDisk, DiskChanger, FillDisk } from '../api.ts';
import type { ImageWriters } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { GuestDisks } from '../guest-disks.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { closeRelays } from '../teardown.ts';
import type { DiskSets, HeldVm } from './disk-set.ts';
import { fillTarget } from './fill.ts';

const pollMs = 100;
/** A guest that is booting misses the request to release a disk. */
const askAgainMs = 5000;
const releaseTimeoutMs = 30_000;

interface Parts {
  readonly vms: LocalVms;
  readonly writers: ImageWriters;
  readonly disks: GuestDisks;
  readonly diskSets: DiskSets;
}

interface Running {
  readonly entry: LocalVm;
  readonly hotplug: DiskHotplug;
  readonly disks: OpenDisks;
}

interface Held extends HeldVm {
  /** Null if the VM is off. */
  readonly running: Running | null;
}

export class DiskChanges implements DiskChanger {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  add(vm: VmId, wanted: DiskSpec, fill?: FillDisk): Promise<AddedDisk> {
    return this.#holding(vm, 'Cannot add a disk to VM ', async (held) => {
      const { self, storage, emit } = this.#context;
      assertNoSnapshots(this.#view(vm).spec);
      const disk = await this.#named(held, wanted);
      const voters = storage.objects(vm).find(({ kind }) => kind === 'namespace')?.voters ?? [];
      const preferred = isScratch(disk) ? [self] : voters;
      const parts = { writers: this.#parts.writers, disks: held.running?.disks ?? null };
      await this.#parts.diskSets.change(held, {
        create: disk,
        edit: (spec) => withAddedDisk(spec, disk),
        placement: { preferred, mayOvercommit: fill === undefined },
        prepare: async (target) => fill && fillTarget(this.#context, parts, held, target, fill),
      });
      const isAttached = held.running !== null && (await this.#plug(held, held.running, disk.name));
      const details = { disk: disk.name, storage: locationOf(disk) };
      emit('vm.diskAdded', `Added ${disk.name} to VM ${held.name}`, held, details);
      return { disk: disk.name, isAttached };
    });
  }

  remove(vm: VmId, name: string): Promise<void> {
    return this.#holding(vm, `Cannot remove ${name} from VM `, async (held) => {
      withRemovedDisk(this.#view(vm).spec, name); // throws before the guest is asked
      if (held.running !== null) await this.#unplug(held, held.running, name);
      await this.#drop(held, name);
      this.#context.emit('vm.diskRemoved', `Removed ${name} from VM ${held.name}`, held, {
        disk: name,
      });
    });
  }

  #view(vm: VmId): VmView {
    const view = this.#context.storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on this host`);
    return view;
  }

  /** Runs the work under the lock of the VM's guest; if this host has none, under a lock of its own. */
  async #holding<T>(vm: VmId, what: string, work: (held: Held) => Promise<T>): Promise<T> {
    this.#context.requireLevel(2, 'Adding or removing a disk');
    const { name } = this.#view(vm);
    const entry = this.#parts.vms.get(vm);
    try {
      return await (entry === undefined ? this.#whileOff(vm, work) : this.#whileOn(entry, work));
    } catch (error) {
      const { code, message, todo } = asHoldfastError(error);
      const why = message.replace(`VM ${name}: `, '');
      this.#context.log.info(`${what}${name}: ${why}`, { vm });
      const subject =
        code === 'outcome-unknown' ? 'The disks may or may not have changed in VM ' : what;
      throw new HoldfastError(code, `${subject}${name}: ${why}`, { todo, cause: error });
    }
  }

  async #whileOff<T>(vm: VmId, work: (held: Held) => Promise<T>): Promise<T> {
    const { storage, log } = this.#context;
    const epoch = await storage.lock(vm, { use: 'serve' });
    const { name } = this.#view(vm);
    const isOver = () => this.#parts.vms.isClosed || storage.vm(vm)?.lock.epoch !== epoch;
    try {
      return await work({ vm, name, epoch, isOver, running: null });
    } finally {
      await storage.unlock(vm, epoch).catch((error: unknown) => {
        log.warn(`the lock of ${name} will be released later: ${String(error)}`, { vm });
      });
    }
  }

  async #whileOn<T>(entry: LocalVm, work: (held: Held) => Promise<T>): Promise<T> {
    const { vms } = this.#parts;
    const running = this.#admit(entry);
    const { vm, name, epoch } = entry;
    const isOver = () => vms.isStopping(entry) || entry.isLost || entry.guest === null;
    entry.isMovingDisk = true;
    try {
      await entry.hardwareChange;
      return await work({ vm, name, epoch, isOver, running });
    } finally {
      entry.isMovingDisk = false;
      entry.spec = null;
      if (vms.isCurrent(entry)) vms.changed(entry);
      this.#parts.disks.followRecord(entry);
    }
  }

  #admit(entry: LocalVm): Running {
    const { self, storages } = this.#context;
    const { guest, disks, life, migratingTo } = entry;
    const refuse = (why: string) => new HoldfastError('conflict', why, { todo: '' });
    if (entry.isLost || guest === null || !life.is('running')) throw refuse(`it is ${life.state}`);
    if (disks === null) throw refuse('it is waiting for its disks');
    if (guest.hotplug === undefined) throw refuse(`the guests of ${self} do not support that`);
    if (migratingTo !== null) throw refuse(`it is migrating to ${migratingTo}`);
    if (entry.isMovingDisk || entry.isResizingDisk || guest.mirror?.last?.isSettled === false) {
      throw refuse(entry.diskWork ?? 'another change of its disks is in progress');
    }
    // QEMU drains all disks for a hot-plug, so it would stall until Ceph is back.
    const stalled = storages.problemOf(imagesOf(this.#view(entry.vm).spec.disks));
    if (stalled !== null) throw refuse(`it is waiting for storage ${stalled.storage}`);
    return { entry, hotplug: guest.hotplug, disks };
  }

  /** The disk under the first free name that the guest can take. */
  async #named({ vm, name: vmName, running }: Held, wanted: DiskSpec): Promise<DiskSpec> {
    const used = this.#view(vm).spec.disks.map(({ name }) => name);
    let why: string | undefined;
    for (const name of freeDiskNames(used)) {
      const isNewImage = isRbdDisk(wanted) && wanted.adopted !== true;
      const disk = { ...wanted, name, ...(isNewImage && { image: imageNameOf(vm, name) }) };
      const refusal = (await running?.hotplug.refusal(disk)) ?? null;
      if (refusal === null) return disk;
      why ??= refusal;
    }
    if (why !== undefined) throw needsStop(vmName, why);
    throw new HoldfastError('bad-request', `it has ${limits.maxDisks} disks already`, { todo: '' });
  }

  /** False: the guest gets the disk later. A disk that it refuses is removed again. */
  async #plug(held: Held, { entry }: Running, name: string): Promise<boolean> {
    try {
      return await this.#parts.disks.attach(entry, name);
    } catch (error) {
      if (!isError(error, 'guest-failed') || held.isOver()) return false;
      await this.#drop(held, name);
      throw error;
    }
  }

  async #unplug(held: Held, { hotplug, disks }: Running, name: string): Promise<void> {
    const { storage, clock } = this.#context;
    const object = storage.objects(held.vm).find((one) => one.kind === 'disk' && one.name === name);
    // QEMU would stall until the guest's requests to it are answered.
    if (object?.accessible.accessible === false && disks.disks.some((one) => one.name === name)) {
      throw needsStop(held.name, 'the disk is inaccessible, and the guest may be waiting for it');
    }
    const sinceMs = clock.now();
    let askedAtMs = Number.NEGATIVE_INFINITY;
    while (!held.isOver()) {
      if (clock.now() - askedAtMs >= askAgainMs) {
        askedAtMs = clock.now();
        await hotplug.unplug(name).catch((error: unknown) => {
          const { code, message } = asHoldfastError(error);
          throw code === 'guest-failed' ? needsStop(held.name, message) : error;
        });
      }
      if ((await hotplug.presence(name)) === 'absent') return;
      if (clock.now() - sinceMs > releaseTimeoutMs) {
        const why = `the guest has not released it within ${releaseTimeoutMs / 1000} s`;
        const todo = `The disk and its data stay. Unmount it in the guest and try again, or stop the VM first: \`holdfast vm stop ${held.name}\`.`;
        throw new HoldfastError('conflict', why, { todo });
      }
      await pause(clock, pollMs);
    }
    throw new HoldfastError('not-running', 'its guest or daemon stopped');
  }

  /** The guest must not have the disk. */
  async #drop(held: Held, name: string): Promise<void> {
    const { diskSets } = this.#parts;
    const { running } = held;
    // It stays open until the commit, so that nothing is lost if that fails.
    await diskSets.change(held, { edit: (spec) => withRemovedDisk(spec, name) });
    await running?.disks.closeDisk(name);
    if (running !== null) await closeRelays(running.entry, (_id, disk) => disk === name);
    await diskSets.collect(held);
  }
}

function needsStop(vm: string, why: string): HoldfastError {
  const todo = `Stop the VM first: \`holdfast vm stop ${vm}\`.`;
  return new HoldfastError('conflict', why, { todo });
}
