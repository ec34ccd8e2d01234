// The changes of a VM's record that move, add or remove one of its disks. See docs/internals/protocols/disk-move.md and
// disk-changes.md.

import { formerSettingsOf } from '../../model/backup/live-replacement.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { isQuorum, type NamespaceRecord, votingOf } from '../../model/record.ts';
import { backingOf, isImageOf } from '../../model/storage/backing.ts';
import { cephClientsKey, readClients } from '../../model/storage/clients.ts';
import {
  diskMovesKey,
  type MoveState,
  movedAt,
  readMoveState,
  type SpareDisk,
} from '../../model/storage/disk-move.ts';
import { diskResizeKey, readPendingResize } from '../../model/storage/disk-resize.ts';
import { withinRoom, withinRoomOfStep } from '../../model/storage/record-room.ts';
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
import type { SpareDisks } from '../api/disk-moves.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import { type Directory, requireVm } from '../directory/directory.ts';
import type { Records } from '../directory/records.ts';
import type { Locks } from '../lock/locks.ts';
import { withMetadata } from '../lock/record-edits.ts';
import type { VmCreator } from './create.ts';
import { readDescriptor } from './disk-descriptor.ts';
import { withOptional } from './optional-disks.ts';
import type { VmRemover } from './remove.ts';
import { changedByHolder, changedDisks, changedSpec } from './spec-change.ts';

export function createSpareDisks(parts: {
  readonly self: HostId;
  readonly directory: Directory;
  readonly records: Records;
  readonly locks: Locks;
  readonly creator: VmCreator;
  readonly remover: VmRemover;
  readonly isReachable: StoreReachable;
}): SpareDisks {
  const { self, directory, records, locks, creator, remover, isReachable } = parts;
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
      const spec = { ...(specOf(requireVm(directory, vm, self)) as VmSpec), disks: [target.disk] };
      await creator.createDisk(vm, spec, placement, ({ id, voters }) =>
        name({ ...target, object: { id, voters } }),
      );
    },
    commit: (vm, epoch, id, check) =>
      locks.changeLocked(vm, epoch, (current) => {
        const next = committed(current, id);
        check?.(specOf(current) as VmSpec, specOf(next) as VmSpec);
        return next;
      }),
    changeDisks: (vm, epoch, id, edit, targets) =>
      locks.changeLocked(vm, epoch, (current) =>
        asStep(current, withChangedDisks(current, id, edit, targets)),
      ),
    editSpec: (vm, epoch, edit) =>
      locks.changeLocked(vm, epoch, (current) => asStep(current, changedByHolder(current, edit))),
    abandon: async (vm) => stateOf(await records.changeNamespace(vm, abandoned)),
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
        const { spares } = stateOf(current);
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

function stateOf({ metadata }: NamespaceRecord): MoveState {
  return readMoveState(metadata[runnerService]?.[diskMovesKey]);
}

function withState(record: NamespaceRecord, change: Partial<MoveState>): NamespaceRecord {
  const state = { ...stateOf(record), ...change } as unknown as JsonValue;
  return withMetadata(record, runnerService, diskMovesKey, state);
}

function withTarget(record: NamespaceRecord, target: SpareDisk): NamespaceRecord {
  const { spares } = stateOf(record);
  const same = spares.find(({ id }) => id === target.id);
  if (JSON.stringify(same) === JSON.stringify(target)) return record;
  if (same !== undefined || spares.some(({ disk }) => isSameImage(disk, target.disk))) {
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
  const clients = listed.filter((client) => isImageOf(disk, client));
  const others = stateOf(record).spares.filter((one) => one.id !== spare.id);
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
  const targets = stateOf(record).spares.filter(({ role }) => role === 'target');
  // Always a write: a change that only reads leaves this host's directory as stale as it was.
  return targets.reduce(withGarbage, { ...record });
}

function committed(record: NamespaceRecord, id: string): NamespaceRecord {
  const { epoch } = record.lock;
  const state = stateOf(record);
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

function withChangedDisks(
  record: NamespaceRecord,
  id: string,
  edit: SpecEditor,
  targetIds: readonly string[],
): NamespaceRecord {
  const { epoch } = record.lock;
  const state = stateOf(record);
  if (state.changed?.epoch === epoch && state.changed.id === id) return record;
  const targets = state.spares.filter(
    (one) => targetIds.includes(one.id) && one.role !== 'garbage',
  );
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
  // Without one of its targets, the VM would get a mix of new and former disks.
  if (targets.length < targetIds.length || !entering.every(isCreated) || isSame) {
    throw new HoldfastError('conflict', 'the change was abandoned');
  }
  const gone = [...leaving.map(({ name }) => name), ...retiredIn(after)];
  const snapshots = specOf(record).snapshots?.map((one) => one.id);
  const objects = new Map(record.disks.map((one) => [diskName(record, one), one]));
  const moved = Object.entries(movedAt(state, epoch)).filter(([name]) => !gone.includes(name));
  const isSetAside =
    liveRestoreOf(specOf(record)) === null && liveRestoreOf(specOf(edited)) !== null;
  const role = isSetAside ? 'former' : 'garbage';
  const listed = withObjects(withoutTraces(edited, gone, leaving), objects, targets);
  const next = withState(targets.reduce(withClientsOf, listed), {
    spares: stateOf(edited).spares.filter((one) => !targetIds.includes(one.id)),
    ...(isSetAside && { former: formerSettingsOf(specOf(record) as VmSpec, leaving) }),
    changed: { epoch, id },
    ...(state.moved?.epoch === epoch ? { moved: { epoch, ids: Object.fromEntries(moved) } } : {}),
  });
  return leaving
    .filter((disk) => !isPathDisk(disk)) // the file is its user's
    .map((disk): SpareDisk => {
      const former = { id: `${id}-${disk.name}`, role, disk } as const;
      const object = objects.get(disk.name);
      if (object === undefined) return { ...former, ...(snapshots && { snapshots }) };
      return { ...former, object: { id: object, voters: readDescriptor(record, object).voters } };
    })
    .reduce(withUnused, next);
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
