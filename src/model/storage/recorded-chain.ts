// What a VM's record says about the layers of its disks, by the ids of their objects.

import type { ObjectId } from '../ids.ts';
import type { NamespaceRecord } from '../record.ts';
import { overlaysOf } from '../snapshots/chain.ts';
import { type LayerKind, layerKindOf } from '../vm/snapshot.ts';
import { type ObjectDisk, objectDisks, runnerService, specOf } from '../vm/vm.ts';
import { diskResizeKey, readPendingResize } from './disk-resize.ts';

export interface RecordedChain {
  /** From the bottom up. */
  readonly overlays: readonly ObjectId[];
  /** The size that the guest sees, or is about to. */
  readonly sizeBytes: number;
}

/** Null unless the object is a disk of the VM, and has overlays. */
export function recordedChain(record: NamespaceRecord, base: ObjectId): RecordedChain | null {
  const disks = disksIn(record);
  const disk = disks[record.disks.indexOf(base)];
  const overlays = disk === undefined ? [] : overlaysOf({ disks }, disk.name);
  if (disk === undefined || overlays.length === 0) return null;
  const resize = readPendingResize(record.metadata[runnerService]?.[diskResizeKey]);
  return {
    overlays: overlays.map((one) => record.disks[disks.indexOf(one)] as ObjectId),
    sizeBytes: (resize?.disk === disk.name ? resize.sizeBytes : undefined) ?? disk.sizeBytes,
  };
}

/** Undefined unless the object of this name is a layer. */
export function layerIn(record: NamespaceRecord, name: string): LayerKind | undefined {
  const disk = disksIn(record).find((one) => one.name === name);
  return disk?.media === 'layer' ? layerKindOf(disk) : undefined;
}

/** Undefined unless the object of this name is an overlay. */
export function baseObjectOf(record: NamespaceRecord, name: string): ObjectId | undefined {
  const disks = disksIn(record);
  const overlay = disks.find((one) => one.name === name && one.overlay === true);
  return overlay && record.disks[disks.findIndex((one) => one.name === overlay.of)];
}

/** The disk objects of the definition, in the order of `record.disks`. */
function disksIn(record: NamespaceRecord): ObjectDisk[] {
  return objectDisks(specOf(record).disks ?? []);
}
