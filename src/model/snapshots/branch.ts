// A VM's state above one of its snapshots is a branch: the snapshot's own layers, the later snapshots, the disks that were
// added since, and the firmware's state. The rest is the trunk. A revert puts the branch into the recycle bin, and its undo
// puts it back. See docs/internals/protocols/recycle-bin.md, "Disks".

import { withLabelsYielded } from '../vm/device-labels/labels.ts';
import { type FirmwareMedia, firmwareObject, isFirmwareState } from '../vm/firmware.ts';
import {
  type DiskSpec,
  hardDisks,
  isPathDisk,
  isRemovedDisk,
  type ObjectDisk,
  objectDisks,
  rbdDisks,
  type VmSnapshot,
  type VmSpec,
} from '../vm/vm.ts';
import { coveredDisks, partsOf, withHardwareOf } from './chain.ts';
import { presentSizes, withDiskDeleted, withDisksNoted, withDisksOf } from './disk-history.ts';
import { newSnapshot } from './edits.ts';

export interface Branch {
  readonly snapshot: number;
  readonly disks: readonly DiskSpec[];
  readonly snapshots: readonly VmSnapshot[];
  readonly head: VmSnapshot;
}

/** The definition with the disks of the snapshot, and without its branch. No guest can run on it. */
export function trunkOf(whole: VmSpec, id: number): VmSpec {
  const spec = withDisksNoted(whole);
  const snapshots = (spec.snapshots ?? []).filter((one) => one.id <= id).map(withoutKeeps);
  const above = objectDisks(spec.disks).filter(
    (disk: ObjectDisk): boolean =>
      (disk.snapshot ?? 0) > id ||
      (disk.snapshot === id && disk.media === 'layer') ||
      isFirmwareState(disk),
  );
  const disks = spec.disks.filter((disk) => !above.includes(disk as ObjectDisk));
  const cut = withDisksOf({ ...spec, snapshots, disks }, snapshots.at(-1) as VmSnapshot);
  return cut.disks
    .filter(isRemovedDisk)
    .map(({ name }) => name)
    .filter((name) => snapshots.every((one) => typeof one.disks?.[name] !== 'number'))
    .reduce(withDiskDeleted, cut);
}

/** Takes back the first commit of a revert, which has changed no disk for as long as the snapshot has `keeps`. */
export function withRevertCalledOff(spec: VmSpec, id: number): VmSpec {
  const { snapshots: all = [] } = spec;
  const keeps = all.find((one) => one.id === id)?.keeps;
  if (keeps === undefined) return spec;
  const snapshots = all.map(
    (one): VmSnapshot =>
      one.id === id || keeps.ready.includes(one.id)
        ? { ...withoutKeeps(one), state: 'ready' }
        : one,
  );
  return { ...withHardwareOf(spec, keeps), snapshots };
}

function withoutKeeps({ keeps: _, ...snapshot }: VmSnapshot): VmSnapshot {
  return snapshot;
}

/** False if a disk continues across the snapshot, so that the branch shares layers with the trunk. */
export function isSeparable(spec: VmSpec, { id, disks = {} }: VmSnapshot): boolean {
  const trunk = trunkOf(spec, id).disks.map(({ name }) => name);
  const below = objectDisks(spec.disks).filter(({ snapshot = id }) => snapshot < id);
  return !Object.values(disks).includes(null) && below.every(({ name }) => trunk.includes(name));
}

/** The empty objects that a revert needs in the place of the branch. */
export function emptyBranch(spec: VmSpec, id: number): ObjectDisk[] {
  const states = objectDisks(spec.disks).filter(isFirmwareState);
  return partsOf(spec, id).flatMap((part) => {
    if (part.media !== 'saved') return part.media === 'layer' ? [part] : [];
    const { policy } = states.find(({ name }) => name === part.of) ?? part;
    return firmwareObject(part.of as FirmwareMedia, part.sizeBytes, policy);
  });
}

/** Describes the present hardware and hard disks as a snapshot with this id would. */
export function headOf(spec: VmSpec, id: number, createdAtMs: number): VmSnapshot {
  const files = coveredDisks(spec).filter(isPathDisk);
  const disks = {
    ...presentSizes(spec),
    ...Object.fromEntries(files.map(({ name }) => [name, null])),
  };
  return newSnapshot(spec, { name: `undo-${id}` }, { id, createdAtMs, guest: 'off', disks });
}

/** The head as the RBD images have it which a revert to `base` overwrites. Null if there is none. */
export function headOnCeph(spec: VmSpec, base: VmSnapshot, head: VmSnapshot): VmSnapshot | null {
  const images = rbdDisks(spec.disks).filter(
    ({ name }) => base.disks === undefined || name in base.disks,
  );
  if (images.length === 0) return null;
  const sizes = Object.entries(head.disks ?? {}).map(
    ([name, sizeBytes]) =>
      [name, images.some((it) => it.name === name) ? sizeBytes : null] as const,
  );
  return { ...head, disks: Object.fromEntries(sizes), isForUndo: true };
}

/** The definition with this branch in the place of the present one. RBD images follow by a revert to the branch's head. */
export function withBranch(present: VmSpec, branch: Branch): VmSpec {
  const trunk = trunkOf(present, branch.snapshot);
  const names = branch.disks.map(({ name }) => name);
  // Only a scratch disk can have one of these names.
  const others = trunk.disks.filter(({ name }) => !names.includes(name));
  const disks = [...withLabelsYielded(others, hardDisks(branch.disks)), ...branch.disks];
  const snapshots = [...(trunk.snapshots ?? []), ...branch.snapshots];
  const grafted = withHardwareOf({ ...trunk, disks, snapshots }, branch.head);
  const spec = withDisksOf(grafted, branch.head);
  const onCeph = headOnCeph(spec, trunk.snapshots?.at(-1) as VmSnapshot, branch.head);
  if (onCeph === null) return spec;
  return { ...spec, snapshots: [...(spec.snapshots ?? []), { ...onCeph, state: 'reverting' }] };
}
