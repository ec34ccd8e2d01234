// Reads a VM's disks through its snapshots. In the built-in store a disk is a chain: its own object is the raw base, and
// each snapshot has put a layer on top. A snapshot's content is the part of the chain below its layer.

import { HoldfastError } from '../errors.ts';
import { action, advise } from '../facts/action.ts';
import { revertedCards } from '../vm/card-state.ts';
import { withAttachment } from '../vm/disk-settings.ts';
import { withDiskPlace } from '../vm/hardware.ts';
import { type RbdDisk } from '../vm/rbd-disk.ts';
import { snapshotMedia } from '../vm/snapshot.ts';
import {
  type DiskSpec,
  hardDisks,
  isRemovedDisk,
  isScratch,
  type ObjectDisk,
  objectDisks,
  rbdDisks,
  startFields,
  type VmSnapshot,
  type VmSpec,
} from '../vm/vm.ts';

type Disks = Pick<VmSpec, 'disks'>;

/** A layer, a saved copy, saved memory or a removed disk: storage of the VM that is no device of its guest. */
export function isSnapshotPart(disk: DiskSpec): boolean {
  return 'media' in disk && snapshotMedia.some((media) => media === disk.media);
}

/** The disks without `isSnapshotPart`. */
export function deviceDisks(disks: readonly DiskSpec[]): DiskSpec[] {
  return disks.filter((disk) => !isSnapshotPart(disk));
}

/** The hard disks that a snapshot covers. */
export function coveredDisks({ disks }: Disks): DiskSpec[] {
  return hardDisks(disks).filter((disk) => !isScratch(disk));
}

/** The objects that are deleted with the snapshot. */
export function partsOf({ disks }: Disks, snapshot: number): ObjectDisk[] {
  return objectDisks(disks).filter((disk) => disk.snapshot === snapshot);
}

/** The disk's layers from the bottom up: all, or those that the snapshot with the id `at` consists of. */
export function layersOf(
  { disks }: Disks,
  disk: string,
  at = Number.POSITIVE_INFINITY,
): ObjectDisk[] {
  return objectDisks(disks)
    .filter(({ media, of, merged }) => media === 'layer' && of === disk && merged !== true)
    .filter(({ snapshot = 0 }) => snapshot < at)
    .sort((a, b) => (a.snapshot ?? 0) - (b.snapshot ?? 0));
}

/** Those of `layersOf` that the store lays over the disk. A disk has layers of one kind. */
export function overlaysOf(spec: Disks, disk: string, at?: number): ObjectDisk[] {
  return layersOf(spec, disk, at).filter(({ overlay }) => overlay === true);
}

/** Those of `layersOf` that the hypervisor opens. */
export function qcow2LayersOf(spec: Disks, disk: string, at?: number): ObjectDisk[] {
  return layersOf(spec, disk, at).filter(({ overlay }) => overlay !== true);
}

/** The RBD images that have a layer. Only a live restore gives them one. */
export function layeredImages(spec: Disks): RbdDisk[] {
  return rbdDisks(spec.disks).filter(({ name }) => layersOf(spec, name).length > 0);
}

/** The names of the objects that hold a disk's content now, or at the snapshot with the id `at`. The first is raw, and
 * the others are layers. For `efivars` and `tpm` it is one object. */
export function chainOf(spec: Disks, disk: string, at?: number): string[] {
  const parts = at === undefined ? [] : partsOf(spec, at);
  const saved = parts.find(({ media, of }) => media === 'saved' && of === disk);
  if (saved !== undefined) return [saved.name];
  return [disk, ...layersOf(spec, disk, at).map(({ name }) => name)];
}

/** The definition of a copy of the VM, whose disks are flat. */
export function withoutSnapshots(whole: VmSpec): VmSpec {
  const { snapshots: _, ...spec } = whole;
  return { ...spec, disks: deviceDisks(spec.disks) };
}

/** The definition with the hardware of the snapshot. `efivars` and `tpm` may be in it although the snapshot has none. */
export function withHardwareOf(
  spec: VmSpec,
  { settings, attachments }: Pick<VmSnapshot, 'settings' | 'attachments'>,
): VmSpec {
  const others = Object.entries(spec).filter(([key]) => !startFields.some((one) => one === key));
  const covered = coveredDisks(spec);
  const disks = spec.disks.map((disk) => {
    if (!covered.includes(disk) && !isRemovedDisk(disk)) return disk;
    return withAttachment(disk, attachments?.[disk.name]);
  });
  let { hardware } = settings;
  for (const { name } of hardDisks(disks).filter(isScratch)) {
    if (hardware === undefined || name in hardware.pci) continue;
    hardware = withDiskPlace(hardware, name, Number(name.slice('disk'.length)));
  }
  return {
    ...Object.fromEntries(others),
    ...settings,
    ...(settings.nics && { nics: revertedCards(settings.nics, spec) }),
    ...(hardware && { hardware }),
    disks,
  } as unknown as VmSpec;
}

/** Throws unless the VM has this snapshot, in any state. */
export function snapshotNamed({ name: vm, snapshots = [] }: VmSpec, name: string): VmSnapshot {
  const found = snapshots.find((one) => one.name === name);
  if (found !== undefined) return found;
  const hint = advise`${action('GET /v1/vms/:vm/snapshots', { vm })} shows its snapshots.`;
  throw new HoldfastError('unknown-object', `VM ${vm} has no snapshot ${name}`, { hint });
}

/** Throws unless the VM has this snapshot, and it can be read. */
export function readySnapshot(spec: VmSpec, name: string): VmSnapshot {
  const found = snapshotNamed(spec, name);
  if (found.state === 'ready') return found;
  const reason =
    found.stopped === undefined ? `its state is ${found.state}` : 'it is partly removed';
  const why = `Snapshot ${name} of VM ${spec.name} is not ready: ${reason}`;
  throw new HoldfastError('conflict', why, { hint: '' });
}

/** Throws while a revert is incomplete: the disks are then of different times. Ask under the VM's lock. */
export function assertNotReverting({ name, snapshots = [] }: VmSpec): void {
  const target = snapshots.find(({ state }) => state === 'reverting');
  if (target === undefined) return;
  const why = `VM ${name} is being reverted to snapshot ${target.name}`;
  throw new HoldfastError('conflict', why, { hint: 'Try again when that is complete.' });
}
