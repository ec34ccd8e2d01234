// Disks that are added, grown and removed between snapshots. A removed disk stays in the definition, with the media
// `removed`, for as long as a snapshot has it. See docs/internals/protocols/snapshots.md.

import { withLabelsYielded } from '../vm/device-labels/labels.ts';
import { type FirmwareMedia, firmwareObject, isFirmwareState } from '../vm/firmware.ts';
import { withoutPlace } from '../vm/hardware.ts';
import { disksAddedSince } from '../vm/snapshot.ts';
import {
  canBoot,
  type DiskSpec,
  hardDisks,
  isObjectDisk,
  isPathDisk,
  isRemovedDisk,
  objectDisks,
  type VmSnapshot,
  type VmSpec,
} from '../vm/vm.ts';
import { coveredDisks, partsOf, withHardwareOf, withoutSnapshots } from './chain.ts';

/** By name, the sizes of the hard disks whose content is Holdfast's to keep. */
export function presentSizes(spec: Pick<VmSpec, 'disks'>): Record<string, number> {
  const disks = coveredDisks(spec).flatMap((disk) => (isPathDisk(disk) ? [] : [disk]));
  return Object.fromEntries(disks.map(({ name, sizeBytes }) => [name, sizeBytes]));
}

/** The disk's size in the snapshot; null if the snapshot does not have its content. */
export function sizeAt(spec: VmSpec, snapshot: VmSnapshot, disk: string): number | null {
  return (snapshot.disks ?? presentSizes(spec))[disk] ?? null;
}

/** The snapshots that have the disk and are not given up, the oldest first. */
export function snapshotsWith(spec: VmSpec, disk: string): VmSnapshot[] {
  return (spec.snapshots ?? []).filter(
    (one) => one.state !== 'removing' && sizeAt(spec, one, disk) !== null,
  );
}

/** Must precede each change of the set of hard disks, or of their sizes. */
export function withDisksNoted(spec: VmSpec): VmSpec {
  if (spec.snapshots === undefined) return spec;
  const disks = presentSizes(spec);
  return { ...spec, snapshots: spec.snapshots.map((one) => (one.disks ? one : { ...one, disks })) };
}

/** The guest no longer has the disk. It is deleted unless a snapshot has it. */
export function withDiskRetired(before: VmSpec, name: string): VmSpec {
  const spec = withDisksNoted(before);
  const disk = spec.disks.find((one) => one.name === name);
  if (disk === undefined || isPathDisk(disk) || snapshotsWith(spec, name).length === 0) {
    return withDiskDeleted(spec, name);
  }
  const others = spec.disks.filter((one) => one !== disk);
  return { ...spec, disks: [...others, { ...disk, media: 'removed' }] };
}

/** Also from the snapshots, which lose the memory of a guest that had the disk. */
export function withDiskDeleted(before: VmSpec, name: string): VmSpec {
  const spec = withDisksNoted(before);
  const ids = snapshotsWith(spec, name).map(({ id }) => id);
  const parts = objectDisks(spec.disks).filter(
    ({ of, media, snapshot = 0 }) => of === name || (media === 'memory' && ids.includes(snapshot)),
  );
  const gone = [name, ...parts.map((part) => part.name)];
  const disks = spec.disks.filter((disk) => !gone.includes(disk.name));
  const snapshots = spec.snapshots?.map((one) => withoutDisk(one, name));
  return { ...spec, disks, ...(snapshots && { snapshots }) };
}

function withoutDisk(snapshot: VmSnapshot, name: string): VmSnapshot {
  const { [name]: sizeBytes, ...disks } = snapshot.disks ?? {};
  if (sizeBytes === undefined) return snapshot;
  const { hasMemory: _, ...cold } = snapshot;
  const { bootOrder = [], ...former } = snapshot.settings;
  const order = bootOrder.filter((device) => device !== name);
  // The built-in guest would overwrite the disk that is the first now.
  const wouldOverwrite = former.boot === 'counter' && Object.keys(snapshot.disks ?? {})[0] === name;
  const settings = {
    ...former,
    ...(wouldOverwrite && { boot: 'disk' }),
    ...(order.length > 0 && { bootOrder: order }),
    ...(former.hardware && { hardware: withoutPlace(former.hardware, name) }),
  };
  return { ...(sizeBytes === null ? snapshot : cold), disks, settings };
}

/** The definition with the hard disks of the snapshot. Scratch disks stay, and so do those that it has skipped. */
export function withDisksOf(before: VmSpec, { disks: sizes }: VmSnapshot): VmSpec {
  if (sizes === undefined) return before;
  const added = disksAddedSince(before.disks, { disks: sizes });
  const spec = added.reduce(withDiskRetired, withDisksNoted(before));
  const restored = spec.disks.map((disk): DiskSpec => {
    const sizeBytes = sizes[disk.name] ?? null;
    if (sizeBytes === null || isPathDisk(disk)) return disk;
    const { media: _, ...plain } = disk;
    return { ...plain, sizeBytes };
  });
  const numberOf = ({ name }: DiskSpec): number => Number(name.slice('disk'.length));
  const hard = hardDisks(restored).sort((a, b) => numberOf(a) - numberOf(b));
  const returning = hard.filter(({ name }) =>
    spec.disks.some((it) => it.name === name && isRemovedDisk(it)),
  );
  const labelled = withLabelsYielded(hard, returning);
  return bootable({
    ...spec,
    disks: [...labelled, ...restored.filter((it) => !hard.includes(it))],
  });
}

function bootable(spec: VmSpec): VmSpec {
  const [first, ...others] = spec.disks;
  if (canBoot(spec) || first === undefined || !isObjectDisk(first)) return spec;
  const { required: _, ...disk } = first;
  return { ...spec, disks: [disk, ...others] };
}

/** The definition that a revert would give the VM, with flat disks. */
export function definitionAt(whole: VmSpec, snapshot: VmSnapshot): VmSpec {
  const spec = withoutSnapshots(withDisksOf(withHardwareOf(whole, snapshot), snapshot));
  const firmware = partsOf(whole, snapshot.id)
    .filter(({ media }) => media === 'saved')
    .map(({ of, sizeBytes, policy }) => firmwareObject(of as FirmwareMedia, sizeBytes, policy));
  return { ...spec, disks: [...spec.disks.filter((it) => !isFirmwareState(it)), ...firmware] };
}

/** The size with which the disk is next read above this snapshot's layer; null if nobody reads that layer. */
export function sizeAbove(spec: VmSpec, name: string, snapshot: number): number | null {
  const next = snapshotsWith(spec, name).find(({ id }) => id > snapshot);
  if (next !== undefined) return sizeAt(spec, next, name);
  const disk = spec.disks.find((one) => one.name === name);
  return disk === undefined || isPathDisk(disk) || isRemovedDisk(disk) ? null : disk.sizeBytes;
}
