// Applies a backup to a standby VM, under its lock. The safety argument is in docs/internals/protocols/standby.md.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import { coveredDisks, withoutSnapshots } from '../../model/snapshots/chain.ts';
import { newSnapshot, withRevertBegun } from '../../model/snapshots/edits.ts';
import {
  fullerPoints,
  pointName,
  recoveryPoints,
  withContent,
  withOldPointsRemoving,
} from '../../model/standby/recovery-points.ts';
import {
  diskIn,
  disksToCreate,
  hasSameDisks,
  needsNewDisks,
  sizeOf,
  withCreatedDisk,
  withDefinition,
  withSettingsOf,
} from '../../model/standby/reshape.ts';
import { standbyOf } from '../../model/standby/standby.ts';
import { snapshotsUnder } from '../../model/storage/disk-items.ts';
import { isExcluded } from '../../model/vm/disk-settings.ts';
import { type RecoveryPoint, type Standby } from '../../model/vm/standby-mark.ts';
import { type DiskSpec, isScratch, type VmSpec } from '../../model/vm/vm.ts';
import type { ServedObject } from '../../ports/hypervisor/disk-layers.ts';
import { knownValue } from '../../storage/api/metadata.ts';
import type { NextPoint } from '../api.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import { fillTarget } from '../disk-changes/fill.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { Resizer } from '../disk-resize/resizer.ts';
import type { Operation } from '../operations/held.ts';
import { pendingResize } from '../operations/readiness.ts';
import { VmObjects } from '../snapshots/objects.ts';
import { overwriteDisks } from '../snapshots/overwrite.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import type { Readers } from '../snapshots/readers.ts';
import type { SnapshotSteps } from '../snapshots/steps.ts';

interface Parts extends Pick<DiskParts, 'diskSets' | 'backendOf'> {
  readonly steps: SnapshotSteps;
}

export class StandbyUpdate {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #readers: Readers | undefined;
  #held: SnapshotVm;

  constructor(context: RunnerContext, parts: Parts, operation: Operation, readers?: Readers) {
    this.#context = context;
    this.#parts = parts;
    this.#readers = readers;
    // It has no final step: a promotion may interrupt it anywhere.
    const objects = new VmObjects(context, parts.diskSets, operation, readers?.objects);
    this.#held = { ...operation, commit: operation.assertWanted, objects };
  }

  get #spec(): VmSpec {
    return this.#held.objects.spec;
  }

  /** Does nothing, and resolves with false, unless the VM still has the mark from which the caller has decided. */
  async run(seen: Standby, next: NextPoint | null): Promise<boolean> {
    if (!sameJson(this.#spec.standby ?? null, seen)) return false;
    try {
      await this.#parts.steps.abandonCreations(this.#held);
      if (next !== null) await this.#advance(next, seen.at !== null);
      await this.#snapshot();
      await this.#prune();
      return true;
    } finally {
      await this.#held.objects.close();
    }
  }

  async #advance(next: NextPoint, wasClean: boolean): Promise<void> {
    this.#assertFitsReaders(next);
    await this.#rollBack();
    this.#assertFitsReaders(next); // the rollback may have changed the disks
    // What is left to merge may take the space, or the last free snapshot.
    await this.#prune().catch(() => this.#held.assertWanted());
    if (needsNewDisks(this.#spec, next.definition)) return this.#replaceDisks(next);
    await this.#snapshot();
    const { at } = standbyOf(this.#spec);
    const base = at?.backup ?? null;
    // A rollback does not restore a CD-ROM, and a backup that lacks blocks may have been kept from it.
    const areMediaKnown = wasClean && at?.lacks === undefined;
    await this.#setContent(null);
    try {
      const created = await this.#reshape(next.definition);
      for (const disk of this.#spec.disks.filter(({ name }) => next.disks.includes(name))) {
        const isNew = created.includes(disk.name);
        if (!isNew && isCdrom(disk) && next.incompleteDisks.includes(disk.name)) continue;
        const known = 'media' in disk && !areMediaKnown ? null : base;
        await this.#write(disk, next, isNew ? undefined : known);
      }
      this.#held.objects.assertWanted();
      await this.#held.objects.change((spec) =>
        reached(withDefinition(spec, next.definition), next),
      );
    } catch (error) {
      await this.#freeSpace().catch(() => undefined); // the next update or a promotion does the same
      throw error;
    }
  }

  #write(disk: DiskSpec, next: NextPoint, base: string | null | undefined): Promise<unknown> {
    const held = this.#held;
    return overwriteDisks(
      this.#context,
      this.#parts.backendOf,
      held,
      [disk],
      ([served], obstacle) => {
        const job = next.write(served as ServedObject, base);
        return held.objects.unlessOver(job.done, obstacle).finally(() => job.cancel());
      },
    );
  }

  /** Beside readers, an update only writes above the last snapshot. */
  #assertFitsReaders({ definition }: NextPoint): void {
    if (this.#readers === undefined) return;
    const isResizing = pendingResize(this.#context.storage, this.#held.vm) !== null;
    if (isResizing || !hasSameDisks(this.#spec, definition))
      throw new HoldfastError('lock-held', 'one of its recovery points is being read');
  }

  /** The content stays unknown, because of the CD-ROMs. */
  async #freeSpace(): Promise<void> {
    const { vm, obstacle } = this.#held;
    if (obstacle() !== null || pendingResize(this.#context.storage, vm) !== null) return;
    await this.#reopen();
    await this.#parts.steps.abandonCreations(this.#held); // it also settles a commit whose outcome is unknown
    await this.#revert();
  }

  async #rollBack(): Promise<void> {
    const point = await this.#revert();
    if (point !== null) await this.#setContent(point);
  }

  /** Returns disks of unknown content to the last snapshot, if that is a recovery point. */
  async #revert(): Promise<RecoveryPoint | null> {
    const last = this.#spec.snapshots?.findLast(({ state }) => state !== 'removing');
    if (standbyOf(this.#spec).at !== null || last === undefined) return null;
    if (last.recovery === undefined && last.state === 'ready') return null;
    await this.#held.objects.edit((spec) => withRevertBegun(spec, last.name, false));
    await this.#parts.steps.completeRevert(this.#held, last);
    return last.recovery ?? null;
  }

  /** Adds and grows disks. Resolves with the names of the new ones. */
  async #reshape(wanted: VmSpec): Promise<string[]> {
    const { diskSets, backendOf } = this.#parts;
    const create = disksToCreate(this.#spec, wanted);
    if (create.length > 0) {
      await this.#reopen();
      const edit = (spec: VmSpec) => create.reduce(withCreatedDisk, spec);
      await diskSets.change(this.#held, { create, edit, placement: { isCopy: true } });
      await diskSets.collect(this.#held);
    }
    const locked = this.#held;
    const object = (name: string) => locked.objects.growable(name);
    const resizer = new Resizer(this.#context, backendOf, {
      locked,
      guest: null,
      object,
      isRelayed: () => false,
    });
    for (const own of coveredDisks(this.#spec)) {
      await backendOf(own).takeOver?.(locked);
      const sizeBytes = sizeOf(diskIn(wanted, own.name) ?? own);
      if (sizeBytes > sizeOf(own)) await resizer.resize(own.name, { sizeBytes });
    }
    return create.map(({ name }) => name);
  }

  /** Restores the backup beside the present disks. One commit swaps them, and drops all snapshots. */
  async #replaceDisks(next: NextPoint): Promise<void> {
    const { diskSets, backendOf } = this.#parts;
    const { definition, disks } = next;
    // A disk with `backup=no` becomes empty, unless the VM has run here, and so has the only copy.
    const hasRunHere = standbyOf(this.#spec).demotion !== undefined;
    const missing = coveredDisks(definition).find(
      (disk) => !disks.includes(disk.name) && (hasRunHere || !isExcluded(disk)),
    );
    if (missing !== undefined) {
      throw new HoldfastError(
        'conflict',
        `its disks must be replaced, and the backup has no ${missing.name}`,
      );
    }
    const [fuller] = fullerPoints([...recoveryPoints(this.#spec), next.point]);
    if (fuller !== undefined) {
      const why = `backup ${next.point.backup} lacks blocks that its recovery point ${fuller.backup} may have`;
      throw new HoldfastError('conflict', `its disks must be replaced, and ${why}`, {
        hint: 'The next whole backup is applied. To give up the recovery points instead, remove the standby VM and add it again.',
      });
    }
    await this.#reopen();
    await diskSets.change(this.#held, {
      create: definition.disks,
      edit: (spec) => reached(withSettingsOf(withoutSnapshots(spec), definition), next),
      placement: { isCopy: true },
      prepare: async (target) => {
        if (!disks.includes(target.disk.name) || isScratch(target.disk)) return;
        let job: ReturnType<NextPoint['write']> | undefined;
        await fillTarget(
          this.#context,
          { backendOf, disks: null },
          this.#held,
          target,
          async (served, flush) => {
            job = next.write(served, undefined);
            await job.done;
            await flush();
          },
        ).finally(() => job?.cancel());
      },
    });
    await diskSets.collect(this.#held);
  }

  /** Preserves the recovery point that only the present disks have. */
  async #snapshot(): Promise<void> {
    const { storage, clock } = this.#context;
    const recovery = standbyOf(this.#spec).at;
    if (recovery === null || recoveryPoints(this.#spec).at(-1)?.snapshot !== null) return;
    const id = storage.vm(this.#held.vm)?.revision ?? 0;
    const facts = { id, createdAtMs: clock.wallTime(), guest: 'off', recovery } as const;
    const request = { name: pointName(this.#spec, recovery, id) };
    await this.#parts.steps.create(this.#held, newSnapshot(this.#spec, request, facts));
  }

  async #prune(): Promise<void> {
    const read = this.#readers?.newest;
    await this.#held.objects.edit((spec) =>
      withOldPointsRemoving(
        spec,
        read,
        neededSnapshots(this.#context.storage, this.#held.vm, spec),
      ),
    );
    for (const one of this.#spec.snapshots ?? []) {
      if (one.state === 'removing' && one.stopped === undefined && one.id > (read ?? -1))
        await this.#parts.steps.completeRemoval(this.#held, one);
    }
  }

  #setContent(at: RecoveryPoint | null): Promise<void> {
    return this.#held.objects.edit((spec) => withContent(spec, at));
  }

  /** Closes all objects. Each is opened again when it is needed. */
  async #reopen(): Promise<void> {
    await this.#held.objects.close();
    this.#held = {
      ...this.#held,
      objects: new VmObjects(
        this.#context,
        this.#parts.diskSets,
        this.#held,
        this.#readers?.objects,
      ),
    };
  }
}

/** No recovery point keeps the former content of a CD-ROM. */
const isCdrom = (disk: DiskSpec): boolean => 'media' in disk && disk.media === 'cdrom';

function reached(spec: VmSpec, { point: at, schedules, notes }: NextPoint): VmSpec {
  return { ...spec, standby: { ...standbyOf(spec), at, schedules, notes } };
}

/** The ids of the snapshots on which a demoted VM's items of the recycle bin build. */
export function neededSnapshots(
  storage: Parameters<typeof knownValue>[0],
  vm: VmId,
  spec: VmSpec,
): number[] {
  return snapshotsUnder(spec, moveStateIn(storage, vm));
}
