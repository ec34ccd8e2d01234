// The changes of a VM's record that move one of its disks. See docs/internals/protocols/disk-move.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { type NamespaceRecord, votingOf } from '../../model/record.ts';
import { cephClientsKey, readClients } from '../../model/storage/clients.ts';
import {
  diskMovesKey,
  type MoveState,
  movedAt,
  readMoveState,
  type SpareDisk,
} from '../../model/storage/disk-move.ts';
import { rbdNeed } from '../../model/storage/storage.ts';
import {
  diskName,
  isObjectDisk,
  isPathDisk,
  isRbdDisk,
  objectDisks,
  runnerService,
  specOf,
  type VmSpec,
} from '../../model/vm/vm.ts';
import type { SpareDisks } from '../api/disk-moves.ts';
import { type Directory, requireVm } from '../directory/directory.ts';
import type { Records } from '../directory/records.ts';
import type { Locks } from '../lock/locks.ts';
import { withMetadata } from '../lock/record-edits.ts';
import type { VmCreator } from './create.ts';
import { readDescriptor } from './disk-descriptor.ts';
import { changedSpec } from './spec-change.ts';

export function createSpareDisks(parts: {
  readonly self: HostId;
  readonly directory: Directory;
  readonly records: Records;
  readonly locks: Locks;
  readonly creator: VmCreator;
}): SpareDisks {
  const { self, directory, records, locks, creator } = parts;
  return {
    async add(vm, epoch, target, onNamed) {
      const name = (it: SpareDisk) => {
        onNamed(it);
        return locks.changeLocked(vm, epoch, (current) => withTarget(current, it));
      };
      if (!isObjectDisk(target.disk)) return name(target);
      const spec = { ...(specOf(requireVm(directory, vm, self)) as VmSpec), disks: [target.disk] };
      await creator.createDisk(vm, spec, ({ id, voters }) =>
        name({ ...target, object: { id, voters } }),
      );
    },
    commit: (vm, epoch, id) => locks.changeLocked(vm, epoch, (current) => committed(current, id)),
    abandon: async (vm) => stateOf(await records.changeNamespace(vm, abandoned)),
    async removeObject(vm, { object }) {
      if (object === undefined || directory.isDeleted(object.id)) return;
      await records.writeTombstone(object.id, vm, votingOf(directory.disk(object.id) ?? object));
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
  if (same !== undefined) throw new HoldfastError('conflict', 'an earlier move is not cleaned up');
  const named = withState(record, { spares: [...spares, target] });
  if (!isRbdDisk(target.disk)) return named;
  return { ...named, needs: [...new Set([...(record.needs ?? []), rbdNeed])] };
}

/** Lists the spare as garbage. The clients of its image go with it, so that no start has to fence them. */
function withGarbage(record: NamespaceRecord, spare: SpareDisk): NamespaceRecord {
  const { disk } = spare;
  const listed = readClients(record.metadata[runnerService]?.[cephClientsKey]);
  const clients = listed.filter(
    ({ storage, image }) => isRbdDisk(disk) && storage === disk.storage && image === disk.image,
  );
  const others = stateOf(record).spares.filter((one) => one.id !== spare.id);
  const next = withState(record, { spares: [...others, { ...spare, role: 'garbage', clients }] });
  if (clients.length === 0) return next;
  const left = listed.filter((client) => !clients.includes(client));
  return withMetadata(next, runnerService, cephClientsKey, left);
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
  const next = changedSpec(record, (spec) => ({
    ...spec,
    disks: spec.disks.map((one) => (one.name === disk.name ? disk : one)),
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
  return { ...next, files, disks };
}
