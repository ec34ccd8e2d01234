// Adds, removes and replaces disks. A running guest follows the VM's record: it gets a disk after the commit, and loses
// one before it. The safety argument is in docs/internals/protocols/disk-changes.md.

import { withDiskBack } from '../../model/backup/item-return.ts';
import { type Replacement, withReplacedDisks } from '../../model/backup/replacement.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import { limits } from '../../model/limits.ts';
import type { Control } from '../../model/operations/control.ts';
import { chainOf } from '../../model/snapshots/chain.ts';
import { freeDiskNames, withAddedDisk, withRemovedDisk } from '../../model/storage/disk-list.ts';
import { locationOf } from '../../model/storage/disk-move.ts';
import { type LinkParent, linkedTo } from '../../model/storage/links.ts';
import { type Disposal, markAt } from '../../model/vm/disk-mark.ts';
import { imageNameOf } from '../../model/vm/rbd-disk.ts';
import { assertRemovable } from '../../model/vm/settings/removal-lock.ts';
import {
  type CdromName,
  type DiskSpec,
  isPathDisk,
  isRemovedDisk,
  isScratch,
  type VmSpec,
} from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { DiskHotplug } from '../../ports/hypervisor/disk-hotplug.ts';
import type { AddedDisk } from '../../schema/storage/disk.ts';
import { type BinChange, type KeptDisks } from '../../storage/api/disk-moves.ts';
import type { DiskChanger, FillDisk } from '../api.ts';
import { type RunnerContext, viewOf } from '../context.ts';
import { explainedChange } from '../operations/explained.ts';
import type { Operation, RunningGuest } from '../operations/held.ts';
import { identityProblem } from '../path-identities.ts';
import { closeRelays } from '../teardown.ts';
import { itemOf, prepareReturn } from './bin-item.ts';
import { isNewImage } from './disk-set.ts';
import { fillTarget } from './fill.ts';
import { IsoChanges, needsStop } from './iso-changes.ts';
import type { DiskParts } from './parts.ts';

const pollMs = 100;
/** A guest that is booting misses the request to release a disk. */
const askAgainMs = 5000;
const releaseTimeoutMs = 30_000;

type Parts = Pick<DiskParts, 'vms' | 'operations' | 'backendOf' | 'disks' | 'diskSets' | 'writers'>;

interface Running extends RunningGuest {
  readonly hotplug: DiskHotplug;
}

interface Held extends Operation {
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

  add(
    vm: VmId,
    wanted: DiskSpec,
    control: Control,
    check: () => void | Promise<void>,
    content?: FillDisk | LinkParent,
  ): Promise<AddedDisk> {
    const [fill, parent] = typeof content === 'function' ? [content] : [undefined, content];
    return this.#run(vm, 'diskAdd', control, 'Cannot add a disk to', async (held) => {
      const { self, emit } = this.#context;
      const disk = linkedTo(await this.#named(held, wanted), parent);
      await check();
      const parts = { backendOf: this.#parts.backendOf, disks: held.running?.disks ?? null };
      if (isPathDisk(disk)) {
        const problem = held.running && (await identityProblem(this.#context, disk));
        if (problem)
          throw new HoldfastError('path-unusable', `${disk.path} on ${self}: ${problem}`);
        held.commit();
      }
      await this.#parts.diskSets.change(held, {
        create: disk,
        parent,
        edit: (spec) => withAddedDisk(spec, disk),
        placement: { ...(isScratch(disk) && { preferred: [self] }), mayOvercommit: true },
        prepare: async (target) => {
          if (fill !== undefined) await fillTarget(this.#context, parts, held, target, fill);
          held.commit();
        },
      });
      const isAttached = held.running !== null && (await this.#plug(held, held.running, disk.name));
      const details = { disk: disk.name, storage: locationOf(disk) };
      emit('vm.diskAdded', `Added ${disk.name} to VM ${held.name}`, held, details);
      return { disk: disk.name, isAttached };
    });
  }

  remove(
    vm: VmId,
    name: string,
    control: Control,
    check: () => void,
    { keep, purge }: Disposal = {},
  ): Promise<void> {
    return this.#run(vm, 'diskRemove', control, `Cannot remove ${name} from`, async (held) => {
      const { spec } = viewOf(this.#context, vm);
      const isRemoved = spec.disks.some((disk) => disk.name === name && isRemovedDisk(disk));
      check();
      const mark = keep && markAt(keep, this.#context.clock.wallTime());
      const bin = { keep: mark && ({ kind: 'disk', disk: name, mark } as const), purge };
      // These throw before the guest is asked.
      withRemovedDisk(spec, name);
      this.#context.storage.spareDisks.rehearse(vm, (it) => withRemovedDisk(it, name), [], bin);
      held.commit();
      if (held.running !== null && !isRemoved) await this.#unplug(held, held.running, name);
      await this.#drop(held, name, bin, (current) => assertRemovable(current, name));
      this.#context.emit('vm.diskRemoved', `Removed ${name} from VM ${held.name}`, held, {
        disk: name,
      });
    });
  }

  bringBack(vm: VmId, id: string, control: Control): Promise<AddedDisk> {
    const what = 'Cannot bring the disk back to';
    return this.#run(vm, 'diskReturn', control, what, async (held) => {
      const { diskSets, writers } = this.#parts;
      const item = itemOf(this.#context, held, id);
      if (item.kind !== 'disk') throw new HoldfastError('internal', `item ${id} is no single disk`);
      const free = this.#freeNames(vm);
      const own = item.disk.name;
      const names = item.tops ? [own] : [...free.filter((it) => it === own), ...free];
      const { name } = await this.#firstFitting(held, names, (name) => ({ ...item.disk, name }));
      const edit = (spec: VmSpec) => withDiskBack(spec, item, name);
      edit(viewOf(this.#context, vm).spec); // throws before any client is fenced
      await prepareReturn(this.#context, writers, held, item);
      held.commit();
      await diskSets.change(held, { edit, back: { item: id, as: name } });
      const kept = { kind: 'disk', disk: name, mark: item.mark } as const;
      const isAttached =
        held.running !== null && (await this.#plug(held, held.running, name, kept));
      return { disk: name, isAttached };
    });
  }

  replace(
    vm: VmId,
    replacement: Replacement,
    control: Control,
    fill: FillDisk,
    { keep, purge }: Disposal = {},
  ): Promise<void> {
    return this.#run(vm, 'restore', control, 'Cannot replace the disks of', async (held) => {
      const { backendOf, diskSets } = this.#parts;
      withReplacedDisks(viewOf(this.#context, vm).spec, replacement); // throws before anything is copied
      const replaces = replacement.disks.map(({ name }) => name);
      await diskSets.change(held, {
        keep: keep && {
          kind: 'restore',
          replaces,
          mark: markAt(keep, this.#context.clock.wallTime()),
        },
        purge,
        create: replacement.disks,
        edit: (spec) => withReplacedDisks(spec, replacement),
        placement: { isCopy: true },
        prepare: async (target) => {
          await fillTarget(this.#context, { backendOf, disks: null }, held, target, fill);
          if (target.disk.name === replacement.disks.at(-1)?.name) held.commit();
        },
      });
      await diskSets.collect(held);
    });
  }

  insert(
    vm: VmId,
    iso: DiskSpec & { name: CdromName },
    control: Control,
    fill: FillDisk,
  ): Promise<boolean> {
    return this.#run(vm, 'cdromInsert', control, 'Cannot insert the ISO image into', (held) =>
      new IsoChanges(this.#context, this.#parts, held).insert(iso, fill),
    );
  }

  eject(vm: VmId, drive: CdromName, control: Control): Promise<void> {
    return this.#run(vm, 'cdromEject', control, 'Cannot eject the ISO image of', (held) => {
      held.commit();
      return new IsoChanges(this.#context, this.#parts, held).eject(drive);
    });
  }

  async #run<T>(
    vm: VmId,
    kind: 'diskAdd' | 'diskRemove' | 'diskReturn' | 'restore' | 'cdromInsert' | 'cdromEject',
    control: Control,
    what: string,
    work: (held: Held) => Promise<T>,
  ): Promise<T> {
    const { name } = viewOf(this.#context, vm);
    try {
      return await this.#parts.operations.run(vm, kind, control, (it) =>
        this.#withHotplug(it, work),
      );
    } catch (error) {
      const failure = explainedChange(error, what, name);
      this.#context.log.info(failure.message, { vm });
      throw failure;
    }
  }

  async #withHotplug<T>(operation: Operation, work: (held: Held) => Promise<T>): Promise<T> {
    const { vms, disks } = this.#parts;
    const { running } = operation;
    if (running === null) return work({ ...operation, running });
    const { entry, guest } = running;
    if (guest.hotplug === undefined) {
      throw needsStop(entry.name, `the guests of ${this.#context.self} do not support that`);
    }
    try {
      return await work({ ...operation, running: { ...running, hotplug: guest.hotplug } });
    } finally {
      entry.spec = null;
      if (vms.isCurrent(entry)) vms.changed(entry);
      disks.followRecord(entry);
    }
  }

  /** The disk under the first free name that the guest can take. */
  #named(held: Held, wanted: DiskSpec): Promise<DiskSpec> {
    return this.#firstFitting(held, this.#freeNames(held.vm), (name) => ({
      ...wanted,
      name,
      ...(isNewImage(wanted) && { image: imageNameOf(held.vm, name) }),
    }));
  }

  #freeNames(vm: VmId): string[] {
    return freeDiskNames(viewOf(this.#context, vm).spec.disks.map(({ name }) => name));
  }

  async #firstFitting(
    { name: vmName, running }: Held,
    names: readonly string[],
    named: (name: string) => DiskSpec,
  ): Promise<DiskSpec> {
    let why: string | undefined;
    for (const disk of names.map(named)) {
      const refusal = (await running?.hotplug.refusal(disk)) ?? null;
      if (refusal === null) return disk;
      why ??= refusal;
    }
    if (why !== undefined) throw needsStop(vmName, why);
    throw new HoldfastError('bad-request', `it has ${limits.maxDisks} disks already`, { hint: '' });
  }

  /** False: the guest gets the disk later. A disk that it refuses is removed again. */
  async #plug(held: Held, { entry }: Running, name: string, keep?: KeptDisks): Promise<boolean> {
    try {
      return await this.#parts.disks.attach(entry, name);
    } catch (error) {
      if (!isError(error, 'guest-failed') || held.isOver()) return false;
      await this.#drop(held, name, { keep });
      throw error;
    }
  }

  async #unplug(held: Held, { hotplug, guest }: Running, name: string): Promise<void> {
    const { storage, clock } = this.#context;
    const chain = chainOf(viewOf(this.#context, held.vm).spec, name);
    const isAway = storage
      .objects(held.vm)
      .some((one) => chain.includes(one.name) && !one.accessible.accessible);
    // QEMU would stall until the guest's requests to it are answered.
    if (isAway && guest.disks?.includes(name) !== false) {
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
        const hint = advise`The disk and its data stay. Unmount it in the guest and try again, or stop the VM first: ${action('POST /v1/vms/:vm/stop', { vm: held.name })}.`;
        throw new HoldfastError('conflict', why, { hint });
      }
      await pause(clock, pollMs);
    }
    throw new HoldfastError('not-running', 'its guest or daemon stopped');
  }

  /** The guest must not have the disk. `check` runs in the commit. */
  async #drop(
    held: Held,
    name: string,
    bin: BinChange,
    check?: (spec: VmSpec) => void,
  ): Promise<void> {
    const { diskSets } = this.#parts;
    const { running } = held;
    const before = viewOf(this.#context, held.vm).spec.disks.map((disk) => disk.name);
    // It stays open until the commit, so that nothing is lost if that fails.
    await diskSets.change(held, {
      ...bin,
      edit(spec) {
        check?.(spec);
        return withRemovedDisk(spec, name);
      },
    });
    const kept = viewOf(this.#context, held.vm).spec.disks.map((disk) => disk.name);
    for (const one of before) if (!kept.includes(one)) await running?.disks.closeDisk(one);
    if (running !== null) await closeRelays(running.entry, (_id, disk) => disk === name);
    await diskSets.collect(held);
  }
}
