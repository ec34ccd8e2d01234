// The disk descriptor, `<disk>.json` in a VM's namespace object: the disk as it was created. This is enough to find and
// to remove the disk, even if no reachable host has the disk's own record.

import type { ObjectId } from '../../model/ids.ts';
import type { DiskRecord, NamespaceRecord } from '../../model/record.ts';
import { diskName } from '../../model/vm/vm.ts';

type Descriptor = Pick<DiskRecord, 'name' | 'sizeBytes' | 'policy' | 'voters'>;

export function descriptorText({ id, name, sizeBytes, policy, voters }: DiskRecord): string {
  return JSON.stringify({ object: id, name, sizeBytes, policy, voters });
}

/** The object must be one of the VM's disks. */
export function readDescriptor(of: NamespaceRecord, object: ObjectId): Descriptor {
  return JSON.parse(of.files[`${diskName(of, object)}.json`] as string) as Descriptor;
}
