// The changes of a VM's definition that begin and end snapshots. Each may be applied twice. See
// docs/internals/protocols/snapshots.md.

import { HoldfastError } from '../errors.ts';
import { action, advise, option } from '../facts/action.ts';
import { withPresentSecurity } from '../vm/card-state.ts';
import { type DiskMark } from '../vm/disk-mark.ts';
import { attachmentsByDisk } from '../vm/disk-settings.ts';
import { withNextGeneration } from '../vm/generation.ts';
import { assertReplaceable } from '../vm/settings/removal-lock.ts';
import { maxSnapshots, type SnapshotState } from '../vm/snapshot.ts';
import {
  isObjectDisk,
  isPathDisk,
  type ObjectDisk,
  startFields,
  type VmSnapshot,
  type VmSpec,
} from '../vm/vm.ts';
import { assertNotReverting, coveredDisks, readySnapshot, withHardwareOf } from './chain.ts';
import { assertNotSuspended, withoutSavedMemory } from './saved-memory.ts';

export type SnapshotRequest = {
  /** Absent: one is made up. */
  readonly name?: string;
  readonly description?: string;
  readonly memory?: boolean;
  readonly expiresInMs?: number;
};

/** `active`: the definition that the guest runs with. */
export function newSnapshot(
  active: VmSpec,
  { name, description, memory, expiresInMs }: SnapshotRequest,
  facts: Pick<VmSnapshot, 'id' | 'createdAtMs' | 'guest' | 'disks' | 'recovery' | 'isForClone'>,
): VmSnapshot {
  return {
    ...facts,
    name: name ?? unusedName(active),
    state: 'creating',
    ...(description ? { description } : {}),
    ...(expiresInMs === undefined ? {} : { expiry: { afterMs: expiresInMs, serial: 0 } }),
    ...hardwareOf(active),
    ...(memory === true ? { hasMemory: true } : {}),
  };
}

function hardwareOf(spec: VmSpec): Pick<VmSnapshot, 'settings' | 'attachments'> {
  const present = startFields.filter((field) => spec[field] !== undefined);
  const settings = Object.fromEntries(present.map((field) => [field, spec[field]]));
  const attachments = attachmentsByDisk(coveredDisks(spec));
  return {
    settings: settings as VmSnapshot['settings'],
    ...(Object.keys(attachments).length === 0 ? {} : { attachments }),
  };
}

/** `snap1`, `snap2` and so on. */
function unusedName({ snapshots = [] }: VmSpec): string {
  const numbers = snapshots.map(({ name }) => Number(/^snap(\d{1,9})$/.exec(name)?.[1] ?? 0));
  const isUsed = (number: number) => snapshots.some(({ name }) => name === `snap${number}`);
  let number = 1 + Math.max(0, ...numbers);
  while (isUsed(number)) number += 1;
  return `snap${number}`;
}

/** Throws if the VM cannot get a snapshot of this name. */
export function assertMaySnapshot(spec: VmSpec, name: string | undefined): void {
  const { name: vm, snapshots = [] } = spec;
  assertNotSuspended(spec);
  for (const disk of coveredDisks(spec)) {
    if (isPathDisk(disk)) {
      const text = `VM ${vm} can have no snapshots: ${disk.name} is at a path`;
      const hint = advise`Move it first: ${action('POST /v1/vms/:vm/disks/:disk/move', { vm, disk: disk.name })}.`;
      throw new HoldfastError('bad-request', text, { hint });
    }
  }
  if (snapshots.some((one) => one.name === name)) {
    const text = `VM ${vm} has a snapshot ${name} already`;
    throw new HoldfastError('name-in-use', text, { hint: '', subjects: [] });
  }
  if (snapshots.filter((one) => !one.isForClone).length >= maxSnapshots) {
    const text = `VM ${vm} has ${maxSnapshots} snapshots, which is the most that a VM can have`;
    const hint = advise`Remove one first: ${action('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot: snapshots[0]?.name })}.`;
    throw new HoldfastError('conflict', text, { hint });
  }
}

export function withNewSnapshot(spec: VmSpec, snapshot: VmSnapshot): VmSpec {
  const { snapshots = [] } = spec;
  if (snapshots.some(({ id }) => id === snapshot.id)) return spec;
  assertNotReverting(spec);
  assertMaySnapshot(spec, snapshot.name);
  const settings = withPresentSecurity(snapshot.settings, spec);
  return { ...spec, snapshots: [...snapshots, { ...snapshot, settings }] };
}

/** Changes nothing unless the snapshot is in the state `from`. */
export function withState(
  spec: VmSpec,
  id: number,
  from: SnapshotState,
  change: Pick<VmSnapshot, 'state'> & Partial<VmSnapshot>,
): VmSpec {
  if (spec.snapshots === undefined) return spec;
  const snapshots = spec.snapshots.map((one) =>
    one.id === id && one.state === from ? { ...one, ...change } : one,
  );
  return { ...spec, snapshots };
}

/** Throws if the VM cannot be reverted to the snapshot. */
export function assertMayRevert(spec: VmSpec, name: string, removeLater: boolean): VmSnapshot {
  assertNotReverting(spec);
  const target = readySnapshot(spec, name);
  // A standby VM has the lock of its original, and its snapshots hold the content of backups.
  if (spec.standby === undefined) assertReplaceable(spec, 'a revert');
  const later = (spec.snapshots ?? []).filter(
    ({ id, state }) => id > target.id && state === 'ready',
  );
  if (later.length === 0 || removeLater) return target;
  const names = later.map((one) => one.name).join(', ');
  const text = `Reverting VM ${spec.name} to ${name} would remove its later ${later.length === 1 ? 'snapshot' : 'snapshots'} ${names}`;
  throw new HoldfastError('conflict', text, {
    hint: advise`To accept that, add ${option('removeLater', '`--remove-later`')}.`,
  });
}

/** The commit point of a revert. The hardware changes now, and the disks before the next start. With a mark, the
 * present state is to go to the recycle bin. */
export function withRevertBegun(
  spec: VmSpec,
  name: string,
  removeLater: boolean,
  mark?: DiskMark,
): VmSpec {
  if (spec.snapshots?.some((one) => one.name === name && one.state === 'reverting')) return spec;
  const target = assertMayRevert(spec, name, removeLater);
  const snapshots = (spec.snapshots ?? []).map((one): VmSnapshot => {
    if (one.id < target.id) return one;
    const { stopped: _, ...resumed } = one;
    if (one !== target) return { ...resumed, state: 'removing' };
    return { ...resumed, state: 'reverting', ...(mark && { keeps: keptBy(spec, target, mark) }) };
  });
  const reverted = { ...withHardwareOf(withoutSavedMemory(spec), target), snapshots };
  return spec.generation === undefined ? reverted : withNextGeneration(reverted);
}

function keptBy(spec: VmSpec, target: VmSnapshot, mark: DiskMark) {
  const later = (spec.snapshots ?? []).filter(({ id }) => id > target.id);
  const ready = later.filter(({ state }) => state === 'ready').map(({ id }) => id);
  return { mark, ...hardwareOf(spec), ready };
}

/** Stops the snapshot's removal for this reason; null resumes it. */
export function withRemovalStopped(spec: VmSpec, id: number, why: string | null): VmSpec {
  const snapshots = spec.snapshots?.map((one) => {
    if (one.id !== id || one.state !== 'removing') return one;
    const { stopped: _, ...resumed } = one;
    return why === null ? resumed : { ...resumed, stopped: why };
  });
  return snapshots === undefined ? spec : { ...spec, snapshots };
}

export function withSize(spec: VmSpec, name: string, sizeBytes: number): VmSpec {
  return { ...spec, disks: spec.disks.map((it) => (it.name === name ? { ...it, sizeBytes } : it)) };
}

export function withMerged(spec: VmSpec, layer: string): VmSpec {
  const disks = spec.disks.map((disk) =>
    disk.name === layer && isObjectDisk(disk) ? { ...disk, merged: true as const } : disk,
  );
  return { ...spec, disks };
}

/** In the place of an object of the same name. */
export function withObject(spec: VmSpec, object: ObjectDisk): VmSpec {
  return { ...spec, disks: [...spec.disks.filter(({ name }) => name !== object.name), object] };
}

export function withoutSnapshot(whole: VmSpec, id: number): VmSpec {
  const { snapshots = [], ...spec } = whole;
  const left = snapshots.filter((one) => one.id !== id);
  return left.length === 0 ? spec : { ...whole, snapshots: left };
}
