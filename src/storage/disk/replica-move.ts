// Gives a component the host and the device at which its files have been found. Only the holder of the VM's lock does that,
// because no writer may go on with the former place. See docs/internals/protocols/found-replicas.md.

import { type Component, components, type DiskRecord } from '../../model/record.ts';
import { mayBeInSet } from '../mirror/replica-states.ts';
import type { DiskState } from './disk-state.ts';
import type { ReplicaMove } from './open-disk.ts';
import type { RecordChanges } from './record-changes.ts';
import { assertFence } from './record-steps.ts';

function atNewPlace<One extends Component>(one: One, { component, from, to }: ReplicaMove): One {
  if (one.id !== component) return one;
  return { ...one, ...to, formerStores: [...(one.formerStores ?? []), from] };
}

/** Returns `current` itself if the move is made already. Null: the record is no longer the one that the files were checked against. */
export function moved(current: DiskRecord, move: ReplicaMove): DiskRecord | null {
  const { blueprint, retired = [], fence, inSync } = current;
  const old = [...components(blueprint), ...retired].find(({ id }) => id === move.component);
  if (old?.store === move.to.store) return current;
  if (old?.store !== move.from || fence.epoch !== move.epoch) return null;
  if (inSync.includes(old.id) && !move.wasInSync) return null;
  if (retired.some((one) => one === old))
    return { ...current, retired: retired.map((one) => atNewPlace(one, move)) };
  const { thick, deviceClass, ...layout } = blueprint;
  const mirrors = layout.mirrors.map(({ stripes }) => ({
    stripes: stripes.map((one) => atNewPlace(one, move)),
  }));
  // Without these, repair copies the disk to a layout that has them.
  const kept = {
    ...(thick && move.isAllocated && { thick }),
    ...(deviceClass === move.deviceClass && { deviceClass }),
  };
  return { ...current, blueprint: { ...layout, ...kept, mirrors } };
}

/** The move on an open disk. False: the found files lack writes that the replica had flushed. */
export async function moveReplica(
  state: DiskState,
  changes: RecordChanges,
  move: ReplicaMove,
): Promise<boolean> {
  const commit = (): Promise<DiskRecord> =>
    changes.commit((current) => {
      assertFence(current, state.fence);
      return moved(current, move);
    });
  const replica = state.replicas.find(({ component }) => component.id === move.component);
  if (replica?.component.store !== move.from) return commit().then(() => true);
  // An idle disk has not noticed yet that the replica is gone.
  await new Promise<boolean>((resolve) => replica.probe(resolve));
  const isResyncing = !mayBeInSet(replica.state) && state.resyncs.has(move.component);
  if (replica.isReady || isResyncing) throw state.conflict(`${move.component} is in use`);
  if (move.version < replica.durableVersion) return false;
  await replica.move(commit, (component) => atNewPlace(component, move));
  return true;
}
