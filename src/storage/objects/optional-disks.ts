// Optional disks, which a VM can start without. The VM's namespace record says this twice, and both are changed in one
// step: in `vm.json`, for people, and in `optional`, for all code that asks whether the VM is accessible. If a guest
// was started without such a disk, this is recorded in the metadata under the guest's epoch: a restarted daemon must
// not assume that the guest has the disk.

import { HoldfastError } from '../../model/errors.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { assertNoSnapshots } from '../../model/snapshots/chain.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import {
  canBoot,
  cdromNames,
  type DetachedDisks,
  detachedKey,
  diskName,
  isObjectDisk,
  isScratch,
  runnerService,
  specOf,
  withSpec,
} from '../../model/vm/vm.ts';

export function detachedDisks({ lock, metadata }: NamespaceRecord): readonly string[] {
  const noted = metadata[runnerService]?.[detachedKey] as DetachedDisks | undefined;
  return noted !== undefined && lock.holder !== null && noted.epoch === lock.epoch
    ? noted.disks
    : [];
}

/** Returns `next`. Throws if by this change the VM would no longer require the disk that it boots from. Two hosts may
 * each have been asked for one half of that, so the record decides. */
export function bootable(current: NamespaceRecord, next: NamespaceRecord): NamespaceRecord {
  if (canBoot(specOf(next)) || !canBoot(specOf(current))) return next;
  const text = `VM ${next.name} boots from its first disk, so that disk must be required`;
  throw new HoldfastError('conflict', text);
}

/** Returns the record with that disk required or not; the same record if it says so already. */
export function withRequired(
  record: NamespaceRecord,
  disk: string,
  required: boolean,
): NamespaceRecord {
  const object = record.disks.find((one) => diskName(record, one) === disk);
  if (object === undefined) {
    const known = record.disks.map((one) => diskName(record, one)).join(', ');
    throw new HoldfastError(
      'bad-request',
      `disk: VM ${record.name} has no ${JSON.stringify(disk)}; it has ${known}`,
    );
  }
  if (!required && isFirmwareState({ name: disk })) {
    throw new HoldfastError('bad-request', `disk: VM ${record.name} cannot start without ${disk}`);
  }
  if (required && specOf(record).disks?.some((one) => one.name === disk && isScratch(one))) {
    throw new HoldfastError(
      'bad-request',
      `disk: ${disk} is a scratch disk, which is never required`,
    );
  }
  const { optional = [], ...rest } = record;
  if (optional.includes(object) !== required) return record;
  if (!required && !cdromNames.some((drive) => drive === disk)) assertNoSnapshots(specOf(record));
  const others = optional.filter((one) => one !== object);
  const now = required ? others : [...others, object];
  const disks = (specOf(record).disks ?? []).map((one) => {
    if (one.name !== disk || !isObjectDisk(one)) return one;
    const { required: _, ...plain } = one;
    return required ? plain : { ...plain, required };
  });
  return withSpec({ ...rest, ...(now.length === 0 ? {} : { optional: now }) }, { disks });
}
