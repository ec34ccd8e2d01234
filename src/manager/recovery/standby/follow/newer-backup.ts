// A first copy that could not hold its backup, as with read-only credentials, may lose it to a prune. It then goes on from
// the newest backup: the worker compares the disks with that, and fetches only what differs.

import type { LabelledBackup } from '../../../../model/backup/backup.ts';
import { lineageIn, newestOf } from '../../../../model/backup/lineage.ts';
import { HoldfastError, isError } from '../../../../model/errors.ts';
import type { VmId } from '../../../../model/ids.ts';
import { sameJson } from '../../../../model/json.ts';
import { hasSameDisks, withDefinition } from '../../../../model/standby/reshape.ts';
import { pointOf, standbyOf } from '../../../../model/standby/standby.ts';
import { type Standby, type StandbySettings } from '../../../../model/vm/standby-mark.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import { identityOf } from '../../../services/identity/identity.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import type { Refill } from '../../backup/restore/restore-job.ts';
import { definitionOf, planStandby, type StandbyContext, schedulesIn } from './plan.ts';

/** It gives up after this many backups in a row with which it has got no further. */
const maxIdleAttempts = 5;

export class NewerBackups {
  /** The backup that the disks are being filled with. */
  backup: LabelledBackup;
  /** What that has changed in the VM's mark. */
  point: Partial<Standby> = {};
  readonly #context: StandbyContext;
  readonly #settings: StandbySettings;
  readonly #first: VmSpec;

  /** `first` is the definition with which the VM is created. */
  constructor(
    context: StandbyContext,
    backup: LabelledBackup,
    settings: StandbySettings,
    first: VmSpec,
  ) {
    this.#context = context;
    this.backup = backup;
    this.#settings = settings;
    this.#first = first;
  }

  async goOn(refill: Refill, cause: unknown): Promise<void> {
    for (let idle = 0; idle < maxIdleAttempts;) {
      const listing = await this.#context.listings.read({ path: this.#settings.repository });
      const { backup } = newestOf(lineageIn(listing, this.backup.origin).line, listing.now);
      if (backup === null || backup.id === this.backup.id) break;
      this.backup = backup;
      const before = refill.furthestBytes();
      try {
        await this.#mark(refill.vm, backup);
        return await refill.from(backup);
      } catch (error) {
        if (!isError(error, 'unknown-backup')) throw error;
        idle = refill.furthestBytes() > before ? 0 : idle + 1;
      }
    }
    throw cause;
  }

  /** The VM is still being created, so nobody takes the mark for its content before the copy is complete. */
  async #mark(vm: VmId, backup: LabelledBackup): Promise<void> {
    const context = this.#context;
    const first = this.#first;
    const at = { path: this.#settings.repository };
    const detail = await requireRepositories(context).read(at, backup.id);
    const planned = await planStandby(context, detail, this.#settings, first.name);
    const definition = await definitionOf(context, planned, vm);
    if (!hasSameDisks(first, definition) || !sameJson(identityOf(first), identityOf(definition))) {
      const text = `The backup that was being copied was removed, and VM ${backup.vmName} has other disks or network cards now`;
      throw new HoldfastError('conflict', text, { hint: 'Add the standby VM again.' });
    }
    this.point = { at: pointOf(backup), schedules: schedulesIn(detail), notes: planned.notes };
    const epoch = context.storage.heldEpoch(vm);
    if (epoch === null)
      throw new HoldfastError('inaccessible', `This host has lost the lock of VM ${first.name}`);
    await context.storage.spareDisks.editSpec(vm, epoch, (spec) => ({
      ...withDefinition(spec, definition),
      standby: { ...standbyOf(spec), ...this.point },
    }));
  }
}
