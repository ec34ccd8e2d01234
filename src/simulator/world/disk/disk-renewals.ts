// Tells from a VM's committed records which of its hard disks were added, removed or replaced by empty ones.

import type { NamespaceRecord } from '../../../model/record.ts';
import { diskMovesKey, readMoveState } from '../../../model/storage/disk-move.ts';
import {
  type DiskSpec,
  diskName,
  hardDisks,
  isRemovedDisk,
  runnerService,
  specOf,
} from '../../../model/vm/vm.ts';

interface DiskRenewal {
  readonly name: string;
  readonly before: DiskSpec | undefined;
  readonly after: DiskSpec | undefined;
}

export function diskRenewals(before: NamespaceRecord, after: NamespaceRecord): DiskRenewal[] {
  // A move replaces a disk's storage too, but keeps its content.
  if (
    before.files['vm.json'] === after.files['vm.json'] &&
    before.disks.join() === after.disks.join()
  )
    return [];
  if (lastChange(before) === lastChange(after)) return [];
  const [was, is] = [storageOf(before), storageOf(after)];
  return [...new Set([...was.keys(), ...is.keys()])]
    .filter((name) => was.get(name)?.id !== is.get(name)?.id)
    .map((name) => ({ name, before: was.get(name)?.disk, after: is.get(name)?.disk }));
}

function lastChange({ metadata }: NamespaceRecord): string | undefined {
  return readMoveState(metadata[runnerService]?.[diskMovesKey]).changed?.id;
}

function storageOf(record: NamespaceRecord): Map<string, { id: string; disk: DiskSpec }> {
  const objects = new Map(record.disks.map((object) => [diskName(record, object), object]));
  const { disks = [] } = specOf(record);
  return new Map(
    [...hardDisks(disks), ...disks.filter(isRemovedDisk)].map((disk) => {
      const id = 'image' in disk ? disk.image : (objects.get(disk.name) ?? 'a path');
      return [disk.name, { id, disk }];
    }),
  );
}
