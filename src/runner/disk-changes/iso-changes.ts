// Puts an ISO image into a drive, or deletes the one that it has, under the VM's lock. As with a disk, a running guest gets
// the image after the commit, and loses it before.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { withEmptyDrive, withIso } from '../../model/vm/drives.ts';
import { type CdromName, cdromOf, type DiskSpec } from '../../model/vm/vm.ts';
import type { FillDisk } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import { changeHardware } from '../local-vms.ts';
import type { Operation, RunningGuest } from '../operations/held.ts';
import { fillTarget } from './fill.ts';
import type { DiskParts } from './parts.ts';

type Parts = Pick<DiskParts, 'backendOf' | 'disks' | 'diskSets'>;

export class IsoChanges {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #held: Operation;

  constructor(context: RunnerContext, parts: Parts, held: Operation) {
    this.#context = context;
    this.#parts = parts;
    this.#held = held;
  }

  /** The former image stays if the VM's project has no room for the new one. */
  async insert(iso: DiskSpec & { name: CdromName }, fill: FillDisk): Promise<boolean> {
    const release = await this.#context.storage.reserve(this.#held.vm, (it) => withIso(it, iso));
    return this.#replace(iso, fill).finally(release);
  }

  async #replace(iso: DiskSpec & { name: CdromName }, fill: FillDisk): Promise<boolean> {
    const { emit } = this.#context;
    const { backendOf, disks, diskSets } = this.#parts;
    const held = this.#held;
    const { running } = held;
    // Both images have the drive's name, and only one disk of a name can be open.
    if (running !== null) {
      await this.eject(iso.name);
      await this.#takeFromGuest(running, iso.name); // a resumed guest may remember its drive as ejected
    }
    await diskSets.change(held, {
      create: iso,
      edit: (spec) => withIso(spec, iso),
      placement: { isCopy: true },
      prepare: async (target) => {
        const parts = { backendOf, disks: running?.disks ?? null };
        await fillTarget(this.#context, parts, held, target, fill);
        held.commit();
      },
    });
    await diskSets.collect(held);
    emit('vm.changed', `Inserted an ISO image into ${held.name}/${iso.name}`, held);
    // A guest without the drive gets it at its next start, and any other failure is retried.
    return running !== null && disks.attach(running.entry, iso.name).catch(() => false);
  }

  async eject(drive: CdromName): Promise<void> {
    const { storage, emit } = this.#context;
    const { diskSets } = this.#parts;
    const held = this.#held;
    if (cdromOf(storage.vm(held.vm)?.spec ?? { disks: [] }, drive) === null) return;
    if (held.running !== null) await this.#takeFromGuest(held.running, drive);
    await diskSets.change(held, { edit: (spec) => withEmptyDrive(spec, drive) });
    await held.running?.disks.closeDisk(drive);
    await diskSets.collect(held);
    emit('vm.changed', `Ejected and deleted the ISO image in ${held.name}/${drive}`, held);
  }

  async #takeFromGuest({ entry, guest }: RunningGuest, drive: CdromName): Promise<void> {
    const object = this.#context.storage.objects(entry.vm).find(({ name }) => name === drive);
    const refuse = (why: string) => needsStop(entry.name, why);
    if (guest.closeIso === undefined) throw refuse('its guest has no drives');
    // QEMU would stall until the guest's requests to it are answered.
    if (object?.accessible.accessible === false && guest.disks?.includes(drive) !== false) {
      throw refuse('the image in the drive is inaccessible, and the guest may be waiting for it');
    }
    await changeHardware(entry, guest.closeIso(drive));
  }
}

export function needsStop(vm: string, why: string): HoldfastError {
  const hint = advise`Stop the VM first: ${action('POST /v1/vms/:vm/stop', { vm })}.`;
  return new HoldfastError('conflict', why, { hint });
}
