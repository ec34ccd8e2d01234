// Optional disks, which a VM can start without. The VM's namespace record says this twice, and both are changed in one
// step: in `vm.json`, for people, and in `optional`, for all code that asks whether the VM is accessible. If a guest
// was started without such a disk, this is recorded in the metadata under the guest's epoch: a restarted daemon must
// not assume that the guest has the disk.

import { HoldfastError } from '../../model/errors.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { isSnapshotPart } from '../../model/snapshots/chain.ts';
import { optionalObjects } from '../../model/snapshots/dependence.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import {
  canBoot,
  type DetachedDisks,
  detachedKey,
  diskName,
  isObjectDisk,
  isScratch,
  objectDisks,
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
  if (specOf(record).disks?.some((one) => one.name === disk && isSnapshotPart(one))) {
    throw new HoldfastError('bad-request', `disk: ${disk} is no disk of the guest`);
  }
  if ((record.optional ?? []).includes(object) !== required) return record;
  const disks = (specOf(record).disks ?? []).map((one) => {
    if (one.name !== disk || !isObjectDisk(one)) return one;
    const { required: _, ...plain } = one;
    return required ? plain : { ...plain, required };
  });
  return withOptional(withSpec(record, { disks }));
}

/** Returns the record with `optional` as its definition implies; the same record if it is so already. */
export function withOptional(record: NamespaceRecord, spec = specOf(record)): NamespaceRecord {
  const names = new Set(optionalObjects(spec));
  const disks = objectDisks(spec.disks ?? []);
  const wanted = record.disks.filter((_, index) => names.has(disks[index]?.name ?? ''));
  const { optional = [], ...rest } = record;
  if (wanted.length === optional.length && wanted.every((id) => optional.includes(id)))
    return record;
  return wanted.length === 0 ? rest : { ...rest, optional: wanted };
}
