// Adds the measured space of objects and RBD images up, by disk and by snapshot. Each figure counts one copy.

import type { VmId } from '../../../model/ids.ts';
import { partsOf } from '../../../model/snapshots/chain.ts';
import { rbdSnapshotName } from '../../../model/vm/snapshot.ts';
import { isPathDisk, isRbdDisk, objectDisks, rbdDisks, type VmSpec } from '../../../model/vm/vm.ts';
import type { ImageSpace } from '../../../ports/disk-provider.ts';

/** What the hosts have measured. The keys are from `spaceKey`, and what nobody has measured is absent. */
export interface Measured {
  readonly objects: ReadonlyMap<string, number>;
  readonly images: ReadonlyMap<string, ImageSpace>;
}

export const spaceKey = (vm: VmId, disk: string): string => `${vm}/${disk}`;

/** Null if a part is unknown. */
export function knownSum(parts: readonly (number | null | undefined)[]): number | null {
  let total = 0;
  for (const part of parts) {
    if (part === null || part === undefined) return null;
    total += part;
  }
  return total;
}

/** What was written between the snapshot and the next one, and its saved memory and firmware state. */
export function snapshotBytes(
  vm: VmId,
  spec: VmSpec,
  id: number,
  { objects, images }: Measured,
): number | null {
  const sizes = spec.snapshots?.find((one) => one.id === id)?.disks;
  const covered = rbdDisks(spec.disks).filter(({ name }) => !sizes || sizes[name]);
  return knownSum([
    ...partsOf(spec, id).map(({ name }) => objects.get(spaceKey(vm, name))),
    ...covered.map(({ name }) => {
      const space = images.get(spaceKey(vm, name));
      return space?.afterSnapshots.find(([snapshot]) => snapshot === rbdSnapshotName(vm, id))?.[1];
    }),
  ]);
}

/** The space of a disk with its layers and its snapshots' copies. Null also for a disk at a path. */
export function diskBytes(
  vm: VmId,
  { disks }: VmSpec,
  disk: VmSpec['disks'][number],
  { objects, images }: Measured,
): number | null {
  if (isPathDisk(disk)) return null;
  const key = spaceKey(vm, disk.name);
  const parts = objectDisks(disks).filter(({ of }) => of === disk.name);
  return knownSum([
    isRbdDisk(disk) ? images.get(key)?.totalBytes : objects.get(key),
    ...parts.map(({ name }) => objects.get(spaceKey(vm, name))),
  ]);
}
