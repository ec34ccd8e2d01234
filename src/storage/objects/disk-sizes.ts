// The records' part of growing a disk. See docs/internals/protocols/disk-resize.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { diskResizeKey } from '../../model/storage/disk-resize.ts';
import { type DiskSpec, diskName, isRbdDisk, runnerService } from '../../model/vm/vm.ts';
import type { DiskSizes, SettledSize } from '../api/disk-sizes.ts';
import { type Directory, requireVm } from '../directory/directory.ts';
import type { Locks } from '../lock/locks.ts';
import { checkGrowth } from '../placement/growth.ts';
import { hostsForRefit } from '../placement/refit.ts';
import { readDescriptor } from './disk-descriptor.ts';
import type { HostViews } from './host-views.ts';
import { changedSpec } from './spec-change.ts';

export function createDiskSizes(parts: {
  readonly self: HostId;
  readonly directory: Directory;
  readonly locks: Locks;
  readonly hostViews: HostViews;
  readonly partialRepair: { assertReplaceable(record: DiskRecord): void };
}): DiskSizes {
  const { self, directory, locks, hostViews } = parts;
  return {
    check(vm, name, sizeBytes) {
      const namespace = requireVm(directory, vm, self);
      const object = namespace.disks.find((one) => diskName(namespace, one) === name);
      const record = object === undefined ? null : directory.disk(object);
      if (record === null)
        throw new HoldfastError('inaccessible', `${self} has no record of ${name}`);
      if (sizeBytes > record.sizeBytes) parts.partialRepair.assertReplaceable(record);
      const known = hostViews.reportedHosts();
      const refitHosts = hostsForRefit(record, namespace, known);
      return checkGrowth(record, sizeBytes, hostViews.workingHosts(), refitHosts);
    },
    settle: (vm, epoch, size) =>
      locks.changeLocked(vm, epoch, (current) =>
        withoutPending(size === null ? current : withSize(current, size)),
      ),
  };
}

function withoutPending(record: NamespaceRecord): NamespaceRecord {
  const { [diskResizeKey]: _, ...others } = record.metadata[runnerService] ?? {};
  return { ...record, metadata: { ...record.metadata, [runnerService]: others } };
}

/** Leaves a disk alone that has taken the name of the one that grew. */
function withSize(record: NamespaceRecord, size: SettledSize): NamespaceRecord {
  const { sizeBytes } = size;
  if ('image' in size) {
    return resized(record, sizeBytes, (disk) => isRbdDisk(disk) && disk.image === size.image);
  }
  if (!record.disks.includes(size.object)) return record;
  const name = diskName(record, size.object);
  const next = resized(record, sizeBytes, (disk) => disk.name === name);
  const descriptor = JSON.stringify({ ...readDescriptor(record, size.object), sizeBytes });
  return { ...next, files: { ...next.files, [`${name}.json`]: descriptor } };
}

function resized(
  record: NamespaceRecord,
  sizeBytes: number,
  isMeant: (disk: DiskSpec) => boolean,
): NamespaceRecord {
  return changedSpec(record, (spec) => ({
    ...spec,
    disks: spec.disks.map((disk) => (isMeant(disk) ? { ...disk, sizeBytes } : disk)),
  }));
}
