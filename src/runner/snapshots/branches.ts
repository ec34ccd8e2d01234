// Puts a VM's present state into the recycle bin before a revert, and exchanges it for a former state from there. Each is one
// commit. See docs/internals/protocols/recycle-bin.md, "Disks".

import { withStateBack } from '../../model/backup/item-return.ts';
import { asHoldfastError, type ErrorCode, type HoldfastError } from '../../model/errors.ts';
import {
  emptyBranch,
  headOf,
  headOnCeph,
  isSeparable,
  trunkOf,
  withRevertCalledOff,
} from '../../model/snapshots/branch.ts';
import { deviceDisks } from '../../model/snapshots/chain.ts';
import { withObject } from '../../model/snapshots/edits.ts';
import type { RestoreItem, RevertItem } from '../../model/storage/disk-move.ts';
import { cannotKeep, isPurgeNeeded, unsettledSnapshot } from '../../model/storage/recycle-bin.ts';
import type { DiskMark } from '../../model/vm/disk-mark.ts';
import {
  type DiskSpec,
  isObjectDisk,
  rbdDisks,
  type VmSnapshot,
  type VmSpec,
} from '../../model/vm/vm.ts';
import { type RunnerContext, viewOf } from '../context.ts';
import { prepareReturn } from '../disk-changes/bin-item.ts';
import type { DiskSetChange } from '../disk-changes/disk-set.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import type { ImageSnapshots } from './image-snapshots.ts';
import type { SnapshotVm } from './participant.ts';

/** The revert could not go on after these either, so its next attempt keeps the branch. */
const passing: readonly ErrorCode[] = ['storage-unavailable', 'outcome-unknown', 'fenced'];

export interface BranchParts extends Pick<DiskParts, 'diskSets' | 'writers'> {
  readonly imageSnapshots: ImageSnapshots;
}

export class Branches {
  readonly #context: RunnerContext;
  readonly #parts: BranchParts;

  constructor(context: RunnerContext, parts: BranchParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Throws if `keep` would fail now, so that no guest is killed for a revert that is then called off. */
  assertKeepable(held: SnapshotVm, base: VmSnapshot, mark: DiskMark): void {
    const { spareDisks } = this.#context.storage;
    const { keep, create, edit, placement } = this.#exchange(held, base, this.#head(held), mark);
    spareDisks.rehearse(held.vm, edit, create, { keep });
    try {
      for (const disk of create)
        spareDisks.assertPlaceable(held.vm, disk, { ...placement(disk), toleratesOutage: true });
    } catch (error) {
      throw notKept(error);
    }
  }

  /** The first step of a revert after the guest has ended. Afterwards the snapshot has no `keeps`. If the branch cannot be kept
   * after all, the revert is called off, and this rejects. */
  async keep(held: SnapshotVm, base: VmSnapshot): Promise<void> {
    const { keeps, id, name: snapshot } = base;
    if (keeps === undefined) return;
    const { attachments: _, ...present } = this.#head(held);
    const { mark, ready: __, ...hardware } = keeps;
    try {
      const change = this.#exchange(held, base, { ...present, ...hardware }, mark);
      await this.#parts.diskSets.change(held, change);
    } catch (error) {
      if (passing.includes(asHoldfastError(error).code) || held.objects.obstacle !== null)
        throw error;
      await held.objects.complete((spec) => withRevertCalledOff(spec, id));
      const failure = notKept(error);
      const text = `The revert of VM ${held.name} to snapshot ${snapshot} was called off: ${failure.message}`;
      this.#context.log.warn(text, { vm: held.vm });
      this.#context.emit('snapshot.failed', text, held, { snapshot }, failure.subjects);
      throw failure;
    }
  }

  /** The change that puts the branch into the bin, and empty objects in its place. */
  #exchange(held: SnapshotVm, base: VmSnapshot, head: VmSnapshot, mark: DiskMark) {
    const { objects } = held;
    const skipped = Object.entries(base.disks ?? {}).find(([, sizeBytes]) => sizeBytes === null);
    if (skipped) throw cannotKeep(`the snapshot has skipped the optional ${skipped[0]}`);
    if (!isSeparable(objects.spec, base)) throw unsettledSnapshot();
    const create = emptyBranch(objects.spec, base.id);
    return {
      ...this.#keeping(held, base, head, mark),
      create,
      edit: (spec: VmSpec) => create.reduce(withObject, trunkOf(spec, base.id)),
      placement: (disk: DiskSpec) => ({ preferred: objects.hostsOf(nearOf(disk)), isCopy: true }),
    };
  }

  /** Afterwards a snapshot with `isForUndo` may be `reverting`. */
  async exchange(held: SnapshotVm, item: RestoreItem | RevertItem, mark: DiskMark): Promise<void> {
    const { diskSets, writers, imageSnapshots } = this.#parts;
    const edit = (spec: VmSpec) => withStateBack(spec, item);
    const planned = edit(held.objects.spec); // throws before any client is fenced
    await prepareReturn(this.#context, writers, held, item);
    await imageSnapshots.assertRevertible(held, planned);
    held.commit();
    const keeping = this.#displaced(held, item, mark);
    await diskSets.change(held, { ...keeping, edit, back: { item: item.mark.id } });
    await diskSets.collect(held);
  }

  #displaced(held: SnapshotVm, item: RestoreItem | RevertItem, mark: DiskMark) {
    if (item.kind === 'restore') {
      const replaces = deviceDisks(item.former.disks).map(({ name }) => name);
      return { keep: { kind: 'restore', replaces, mark } } as const;
    }
    const base = held.objects.spec.snapshots?.find(({ id }) => id === item.snapshot);
    return this.#keeping(held, base as VmSnapshot, this.#head(held), mark);
  }

  /** The change that follows raises the revision, so no snapshot gets this id again. */
  #head({ vm }: SnapshotVm): VmSnapshot {
    const { spec, revision } = viewOf(this.#context, vm);
    return headOf(spec, revision, this.#context.clock.wallTime());
  }

  #keeping(
    held: SnapshotVm,
    base: VmSnapshot,
    head: VmSnapshot,
    mark: DiskMark,
  ): Pick<DiskSetChange, 'keep' | 'imageSnapshots'> {
    const { imageSnapshots } = this.#parts;
    const { spec } = held.objects;
    const keep = { kind: 'revert', snapshot: base.id, head, mark } as const;
    const onCeph = headOnCeph(spec, base, head);
    if (onCeph === null) return { keep };
    const images = rbdDisks(spec.disks).filter(({ name }) => onCeph.disks?.[name] !== null);
    const take = () => imageSnapshots.takeAlone(held, onCeph);
    return { keep, imageSnapshots: { id: head.id, images, take } };
  }
}

function notKept(error: unknown): HoldfastError {
  const failure = asHoldfastError(error);
  if (isPurgeNeeded(failure)) return failure;
  const remedy = 'Free some space, or bring back the hosts that are down.';
  return cannotKeep(`the present state cannot be set aside (${failure.reason})`, remedy);
}

/** The object on whose hosts a new layer or firmware state belongs. */
function nearOf(disk: DiskSpec): string {
  return (isObjectDisk(disk) ? disk.of : undefined) ?? disk.name;
}
