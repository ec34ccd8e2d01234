// The changes of a VM's record that move, add or remove one of its disks. See docs/internals/protocols/disk-move.md and
// disk-changes.md.

import { formerSettingsOf } from '../../model/backup/live-replacement.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type ObjectId, type VmId } from '../../model/ids.ts';
import { isQuorum, type NamespaceRecord, votingOf } from '../../model/record.ts';
import { backingOf, isImageOf } from '../../model/storage/backing.ts';
import { diskItemText } from '../../model/storage/bin-text.ts';
import { cephClientsKey, readClients } from '../../model/storage/clients.ts';
import {
  assertNotWaiting,
  diskItemsOf,
  keepingItems,
  moveStateOf,
  requireItem,
  sparesOf,
  withItems,
  withMoveState,
} from '../../model/storage/disk-items.ts';
import { type MoveState, movedAt, type SpareDisk } from '../../model/storage/disk-move.ts';
import { diskResizeKey, readPendingResize } from '../../model/storage/disk-resize.ts';
import { withinRoom, withinRoomOfStep } from '../../model/storage/record-room.ts';
import { isPurgeNeeded } from '../../model/storage/recycle-bin.ts';
import { withDiskSettings } from '../../model/vm/disk-settings.ts';
import { effectiveSettings } from '../../model/vm/effective-limits.ts';
import { liveRestoreOf } from '../../model/vm/snapshot.ts';
import {
  type DetachedDisks,
  type DiskSpec,
  detachedKey,
  diskName,
  isObjectDisk,
  isPathDisk,
  isRbdDisk,
  isRemovedDisk,
  isScratch,
  objectDisks,
  runnerService,
  specOf,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { SpecEditor } from '../api/catalog.ts';
import { type BinChange, type SpareDisks } from '../api/disk-moves.ts';
import { requireVm } from '../directory/directory.ts';
import { withMetadata } from '../lock/record-edits.ts';
import { assertWithinRatio, type RatioView } from '../placement/ratio.ts';
import { assertRoomForItems, withKept } from './binned-disks.ts';
import { readDescriptor } from './disk-descriptor.ts';
import { withOptional } from './optional-disks.ts';
import type { ObjectParts } from './parts.ts';
import { changedByHolder, changedDisks, changedSpec } from './spec-change.ts';

interface Parts
  extends RatioView,
    Pick<
      ObjectParts,
      'self' | 'directory' | 'records' | 'locks' | 'creator' | 'remover' | 'isReachable' | 'emit'
    > {}

export function createSpareDisks(parts: Parts): SpareDisks {
  const { self, directory, records, locks, creator, remover, isReachable, emit } = parts;

  /** Tells of the items of the recycle bin that a change with `purge` has destroyed. */
  async function noting(vm: VmId, mayPurge: boolean, change: () => Promise<void>): Promise<void> {
    const before = directory.namespace(vm);
    await change();
    const after = directory.namespace(vm);
    if (!mayPurge || before === null || after === null) return;
    const left = diskItemsOf(after).map(({ mark }) => mark.id);
    for (const item of diskItemsOf(before).filter(({ mark }) => !left.includes(mark.id))) {
      const text = `${diskItemText(item, after.name)} was purged from the recycle bin, together with what it builds on`;
      emit('bin.purged', text, after);
    }
  }

  function specWithOnly(vm: VmId, disk: DiskSpec): VmSpec {
    return { ...(specOf(requireVm(directory, vm, self)) as VmSpec), disks: [disk] };
  }

  /** An object has the name of its disk. That of a spare does not count, so this may precede a commit that fails. */
  async function renameObject(vm: VmId, { item, as }: NonNullable<BinChange['back']>) {
    const state = moveStateOf(requireVm(directory, vm, self));
    const id = sparesOf(state, requireItem(state, item))[0]?.object?.id;
    if (as === undefined || id === undefined) return;
    await records.changeDisk(id, (disk) => (disk.name === as ? disk : { ...disk, name: as }));
  }

  return {
    async add(vm, epoch, target, onNamed, placement = {}) {
      const name = (it: SpareDisk) => {
        onNamed(it);
        return locks.changeLocked(vm, epoch, (current) => {
          const next = withTarget(current, it);
          // A failover may have to replace a scratch disk.
          if (isScratch(it.disk)) return next;
          // A revert may have to replace a layer or the firmware's state, and the VM cannot start until it has.
          const isReverting = specOf(current).snapshots?.some(({ state }) => state === 'reverting');
          return isReverting ? withinRoomOfStep(current, next) : withinRoom('user', current, next);
        });
      };
      if (!isObjectDisk(target.disk)) return name(target);
      await creator.createDisk(vm, specWithOnly(vm, target.disk), placement, ({ id, voters }) =>
        name({ ...target, object: { id, voters } }),
      );
    },
    commit: (vm, epoch, id, check) =>
      locks.changeLocked(vm, epoch, (current) => {
        const next = committed(current, id);
        check?.(specOf(current) as VmSpec, specOf(next) as VmSpec);
        return next;
      }),
    async changeDisks(vm, epoch, id, edit, targets, bin = {}) {
      if (bin.back) await renameObject(vm, bin.back);
      const change = (current: NamespaceRecord) => {
        const next = withChangedDisks(current, { id, edit, targets, ...bin });
        if (!bin.back) return asStep(current, next);
        assertWithinRatio(parts, next.name, next.disks, current.disks);
        return withinRoomOfStep(current, next);
      };
      await noting(vm, bin.purge === true, () => locks.changeLocked(vm, epoch, change));
    },
    rehearse: (vm, edit, created, bin) =>
      rehearse(requireVm(directory, vm, self), edit, created, bin),
    assertPlaceable: (vm, disk, placement) =>
      void creator.planDisk(vm, specWithOnly(vm, disk), placement),
    editSpec: (vm, epoch, edit, mayPurge = false) =>
      noting(vm, mayPurge, () =>
        locks.changeLocked(vm, epoch, (current) =>
          asStep(current, changedByHolder(current, edit, mayPurge)),
        ),
      ),
    rehearseEdit: (vm, edit, mayPurge) =>
      void changedByHolder(requireVm(directory, vm, self), edit, mayPurge),
    abandon: async (vm) => moveStateOf(await records.changeNamespace(vm, abandoned)),
    refresh: (vm, epoch) => locks.changeLocked(vm, epoch, abandoned),
    async removeObject(vm, { object, disk }) {
      if (object === undefined || directory.isDeleted(object.id)) return;
      const voting = votingOf(directory.disk(object.id) ?? object);
      // A scratch disk is replaced because its host has failed, which must not leave the VM with garbage meanwhile.
      const isAway = isScratch(disk) && !isQuorum(voting, (it) => isReachable(it.host, it.store));
      if (isAway || remover.hasLostQuorum(voting)) records.abandon(object.id, vm, voting);
      else await records.writeTombstone(object.id, vm, voting);
    },
    async forget(vm, id) {
      await records.changeNamespace(vm, (current) => {
        const { spares } = moveStateOf(current);
        const left = spares.filter((one) => one.id !== id || one.role !== 'garbage');
        return left.length === spares.length ? current : withState(current, { spares: left });
      });
    },
  };
}

/** A new snapshot is what a user adds. Any other step belongs to an operation that has begun. */
function asStep(current: NamespaceRecord, next: NamespaceRecord): NamespaceRecord {
  const snapshotsOf = (record: NamespaceRecord) => specOf(record).snapshots?.length ?? 0;
  return snapshotsOf(next) > snapshotsOf(current)
    ? withinRoom('user', current, next)
    : withinRoomOfStep(current, next);
}

function withState(record: NamespaceRecord, change: Partial<MoveState>): NamespaceRecord {
  return withMoveState(record, { ...moveStateOf(record), ...change });
}

function withTarget(record: NamespaceRecord, target: SpareDisk): NamespaceRecord {
  const { spares } = moveStateOf(record);
  const same = spares.find(({ id }) => id === target.id);
  if (JSON.stringify(same) === JSON.stringify(target)) return record;
  const isUsed = ({ disk, keepsImage }: SpareDisk) => !keepsImage && isSameImage(disk, target.disk);
  if (same !== undefined || spares.some(isUsed)) {
    throw new HoldfastError('conflict', 'an earlier change of its disks is not cleaned up yet');
  }
  const named = withState(record, { spares: [...spares, target] });
  const { needs } = backingOf(target.disk);
  if (needs.length === 0) return named;
  return { ...named, needs: [...new Set([...(record.needs ?? []), ...needs])] };
}

function isSameImage(a: DiskSpec, b: DiskSpec): boolean {
  return isRbdDisk(b) && isImageOf(a, b);
}

const withGarbage = (record: NamespaceRecord, spare: SpareDisk): NamespaceRecord =>
  withUnused(record, { ...spare, role: 'garbage' });

/** Adds the spare disk to the record. Its image's Ceph clients move into its entry, so that a VM's start need not fence them. */
function withUnused(record: NamespaceRecord, spare: SpareDisk): NamespaceRecord {
  const { disk } = spare;
  const listed = readClients(record.metadata[runnerService]?.[cephClientsKey]);
  const clients = listed.filter((client) => !spare.keepsImage && isImageOf(disk, client));
  const others = moveStateOf(record).spares.filter((one) => one.id !== spare.id);
  const next = withState(record, { spares: [...others, { ...spare, clients }] });
  if (clients.length === 0) return next;
  const left = listed.filter((client) => !clients.includes(client));
  return withMetadata(next, runnerService, cephClientsKey, left);
}

/** The next start fences the clients of an image that is a disk again. */
function withClientsOf(record: NamespaceRecord, { clients = [] }: SpareDisk): NamespaceRecord {
  if (clients.length === 0) return record;
  const listed = readClients(record.metadata[runnerService]?.[cephClientsKey]);
  return withMetadata(record, runnerService, cephClientsKey, [...listed, ...clients]);
}

function abandoned(record: NamespaceRecord): NamespaceRecord {
  const targets = moveStateOf(record).spares.filter(({ role }) => role === 'target');
  // Always a write: a change that only reads leaves this host's directory as stale as it was.
  return targets.reduce(withGarbage, { ...record });
}

function committed(record: NamespaceRecord, id: string): NamespaceRecord {
  const { epoch } = record.lock;
  const state = moveStateOf(record);
  if (Object.values(movedAt(state, epoch)).includes(id)) return record;
  const target = state.spares.find((one) => one.id === id && one.role === 'target');
  const source = specOf(record).disks?.find(({ name }) => name === target?.disk.name);
  if (target === undefined || source === undefined) {
    throw new HoldfastError('conflict', 'the move was abandoned');
  }
  const object = record.disks.find((one) => diskName(record, one) === source.name);
  if (object !== undefined && record.optional?.includes(object) === true) {
    throw new HoldfastError('conflict', 'the disk was made optional meanwhile');
  }
  let next = withState(withDisk(record, target), {
    spares: state.spares.filter((one) => one !== target),
    moved: { epoch, ids: { ...movedAt(state, epoch), [source.name]: id } },
  });
  if (isPathDisk(target.disk)) next = withGarbage(next, { ...target, keepsFile: true });
  if (isPathDisk(source)) return next; // the file is its user's
  const former: SpareDisk = { id: `${id}-source`, role: 'garbage', disk: source };
  if (object === undefined) return withGarbage(next, former);
  const { voters } = readDescriptor(record, object);
  return withGarbage(next, { ...former, object: { id: object, voters } });
}

/** The record with the spare in the place of the disk of its name. */
function withDisk(record: NamespaceRecord, { disk, object }: SpareDisk): NamespaceRecord {
  const objects = new Map(record.disks.map((one) => [diskName(record, one), one]));
  const moved = (source: DiskSpec) =>
    withDiskSettings(disk, object === undefined ? effectiveSettings(source) : source);
  const next = changedSpec(record, (spec) => ({
    ...spec,
    disks: spec.disks.map((one) => (one.name === disk.name ? moved(one) : one)),
  }));
  const descriptor = `${disk.name}.json`;
  const files = Object.fromEntries(Object.entries(next.files).filter(([it]) => it !== descriptor));
  if (object !== undefined) {
    objects.set(disk.name, object.id);
    files[descriptor] = JSON.stringify({ object: object.id, ...disk, voters: object.voters });
  }
  const disks = objectDisks(specOf(next).disks ?? []).flatMap(
    ({ name }) => objects.get(name) ?? [],
  );
  return withOptional({ ...next, files, disks });
}

interface DisksChange extends BinChange {
  readonly id: string;
  readonly edit: SpecEditor;
  /** The ids of spares. */
  readonly targets: readonly string[];
}

/** The record without the item, and the item's spares as targets. The caller has fenced their clients. */
function takenOut(record: NamespaceRecord, { item: id, as }: NonNullable<BinChange['back']>) {
  const state = moveStateOf(record);
  const item = requireItem(state, id);
  assertNotWaiting(record, item);
  const own = sparesOf(state, item);
  const spares = state.spares.filter((one) => !own.includes(one));
  const items = diskItemsOf(record).filter((one) => one !== item);
  const returning = own.map(({ clients: _, ...one }) => ({
    ...one,
    disk: { ...one.disk, name: as ?? one.disk.name },
  }));
  const resize = item.resize && { ...item.resize, disk: as ?? item.resize.disk };
  return { rest: withMoveState(record, withItems({ ...state, spares }, items)), returning, resize };
}

function withChangedDisks(current: NamespaceRecord, change: DisksChange): NamespaceRecord {
  const { id, keep, purge, back } = change;
  const { changed, formerMark: _, ...state } = moveStateOf(current);
  if (changed?.epoch === current.lock.epoch && changed.id === id) return current;
  const named = state.spares.filter(
    (one) => change.targets.includes(one.id) && one.role !== 'garbage',
  );
  // Without one of its targets, the VM would get a mix of new and former disks.
  if (named.length < change.targets.length) throw abandonment();
  const isCancelled = named.some(({ role }) => role === 'former');
  const { rest, returning, resize } = back
    ? takenOut(current, back)
    : { rest: isCancelled ? withMoveState(current, state) : current, returning: [] };
  const targets = [...named, ...returning].filter(({ keepsImage }) => !keepsImage);
  const { next, ...displaced } = withSwappedDisks(rest, change, targets);
  const isLive = liveRestoreOf(specOf(next)) !== null;
  const kept =
    keep && !isLive
      ? withKept(next, { before: current, ...displaced }, keep)
      : keepingItems(current, keep ? withState(next, { formerMark: keep.mark }) : next, purge);
  // An undo only exchanges one item for another.
  if (keep && !back) assertRoomForItems(kept);
  if (!resize) return kept;
  if (kept.metadata[runnerService]?.[diskResizeKey])
    throw new HoldfastError('conflict', 'another of its disks is being resized');
  return withMetadata(kept, runnerService, diskResizeKey, resize);
}

/** Any other failure is left to the change itself. */
function rehearse(
  record: NamespaceRecord,
  edit: SpecEditor,
  created: readonly DiskSpec[],
  bin: BinChange,
): void {
  const object = { id: record.id, voters: record.voters };
  const planned = created
    .filter((disk) => !isPathDisk(disk))
    .map(
      (disk): SpareDisk => ({
        id: `planned-${disk.name}`,
        role: 'target',
        disk,
        ...(isObjectDisk(disk) && { object }),
      }),
    );
  const named = withState(record, { spares: [...moveStateOf(record).spares, ...planned] });
  try {
    withChangedDisks(named, { id: 'planned', edit, targets: planned.map(({ id }) => id), ...bin });
  } catch (error) {
    if (isPurgeNeeded(error)) throw error;
  }
}

const abandonment = () => new HoldfastError('conflict', 'the change was abandoned');

/** Also returns the disks that have left the definition, and the ids of their spares. */
function withSwappedDisks(
  record: NamespaceRecord,
  { id, edit, targets: targetIds, keep }: DisksChange,
  targets: readonly SpareDisk[],
) {
  const { epoch } = record.lock;
  const state = moveStateOf(record);
  const created = targets.map(({ disk }) => disk.name);
  const before = specOf(record).disks ?? [];
  const edited = changedDisks(record, edit);
  const after = specOf(edited).disks ?? [];
  const isKept = ({ name }: DiskSpec) =>
    !created.includes(name) && kindIn(before, name) === kindIn(after, name);
  const entering = after.filter((disk) => !isKept(disk));
  const leaving = before.filter((disk) => !isKept(disk));
  const isCreated = (disk: DiskSpec) => isPathDisk(disk) || created.includes(disk.name);
  const retiredIn = (disks: readonly DiskSpec[]) =>
    disks.filter(isRemovedDisk).map(({ name }) => name);
  const isSame =
    entering.length + leaving.length === 0 && retiredIn(before).join() === retiredIn(after).join();
  // A branch on Ceph consists of RBD snapshots alone.
  if (!entering.every(isCreated) || (isSame && keep?.kind !== 'revert')) throw abandonment();
  const gone = [...leaving.map(({ name }) => name), ...retiredIn(after)];
  const snapshots = specOf(record).snapshots?.map((one) => one.id);
  const objects = new Map(record.disks.map((one) => [diskName(record, one), one]));
  const moved = Object.entries(movedAt(state, epoch)).filter(([name]) => !gone.includes(name));
  const isSetAside =
    liveRestoreOf(specOf(record)) === null && liveRestoreOf(specOf(edited)) !== null;
  const role = isSetAside ? 'former' : 'garbage';
  const listed = withObjects(withoutTraces(edited, gone, leaving), objects, targets);
  const next = withState(targets.reduce(withClientsOf, listed), {
    spares: moveStateOf(edited).spares.filter((one) => !targetIds.includes(one.id)),
    ...(isSetAside && { former: formerSettingsOf(specOf(record) as VmSpec, leaving) }),
    changed: { epoch, id },
    ...(state.moved?.epoch === epoch ? { moved: { epoch, ids: Object.fromEntries(moved) } } : {}),
  });
  const unused = leaving
    .filter((disk) => !isPathDisk(disk)) // the file is its user's
    .map((disk): SpareDisk => {
      const former = { id: `${id}-${disk.name}`, role, disk } as const;
      const object = objects.get(disk.name);
      if (object === undefined) return { ...former, ...(snapshots && { snapshots }) };
      return { ...former, object: { id: object, voters: readDescriptor(record, object).voters } };
    });
  return { next: unused.reduce(withUnused, next), leaving, spares: unused.map((one) => one.id) };
}

/** A file can take the place of a disk without a target, so its name alone does not show that a disk is kept. */
function kindIn(disks: readonly DiskSpec[], name: string): 'file' | 'owned' | 'absent' {
  const disk = disks.find((one) => one.name === name);
  return disk === undefined ? 'absent' : isPathDisk(disk) ? 'file' : 'owned';
}

/** The record without the notes that these disks grow or that its guest lacks them, nor the descriptors of `deleted`. */
function withoutTraces(
  current: NamespaceRecord,
  names: readonly string[],
  deleted: readonly DiskSpec[],
): NamespaceRecord {
  const growing = readPendingResize(current.metadata[runnerService]?.[diskResizeKey])?.disk ?? '';
  const record = names.includes(growing)
    ? withMetadata(current, runnerService, diskResizeKey, null)
    : current;
  const isGone = (file: string) => deleted.some(({ name }) => file === `${name}.json`);
  const files = Object.fromEntries(Object.entries(record.files).filter(([it]) => !isGone(it)));
  const detached = record.metadata[runnerService]?.[detachedKey] as DetachedDisks | undefined;
  if (!detached) return { ...record, files };
  const disks = detached.disks.filter((name) => !names.includes(name));
  return withMetadata({ ...record, files }, runnerService, detachedKey, { ...detached, disks });
}

/** Lists the objects in the order of the record's specification: the targets', and the others by their names. */
function withObjects(
  record: NamespaceRecord,
  others: ReadonlyMap<string, ObjectId>,
  targets: readonly SpareDisk[],
): NamespaceRecord {
  const objects = new Map(others);
  const files = { ...record.files };
  for (const { disk, object } of targets) {
    if (object === undefined) continue;
    objects.set(disk.name, object.id);
    files[`${disk.name}.json`] = JSON.stringify({
      object: object.id,
      ...disk,
      voters: object.voters,
    });
  }
  const wanted = objectDisks(specOf(record).disks ?? []);
  const disks = wanted.flatMap(({ name }) => objects.get(name) ?? []);
  return withOptional({ ...record, files, disks });
}
