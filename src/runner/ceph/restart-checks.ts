// Refuses a user's reboot or reset of a guest that Ceph would not let come back.

import { HoldfastError, isError } from '../../model/errors.ts';
import { missingImageRemedy, missingText } from '../../model/storage/pool-survey.ts';
import { remedyOf } from '../../model/storage/remedy.ts';
import { type DiskSpec, imagesOf, rbdDisks } from '../../model/vm/vm.ts';
import type { CephPools } from '../ceph-pools.ts';
import { cephStallOf } from './stall.ts';

/** Rejects if an image is missing. A problem of the storage is left to the admission of the start. */
export async function assertMayReboot(
  cephPools: CephPools,
  name: string,
  disks: readonly DiskSpec[],
): Promise<void> {
  if (cephPools.problemOf(imagesOf(disks)) !== null) return;
  for (const disk of rbdDisks(disks)) {
    const found = cephPools.provider(disk.storage).imageId(disk.image);
    if (!isError(await found.catch((error: unknown) => error), 'unknown-object')) continue;
    const text = `VM ${name} was not rebooted: ${missingText(disk)}`;
    throw new HoldfastError('conflict', text, { hint: `${missingImageRemedy}.` });
  }
}

/** QEMU drains the disks for a reset. */
export function assertMayReset(
  cephPools: CephPools,
  name: string,
  disks: readonly DiskSpec[],
): void {
  const stall = cephStallOf({ cephPools }, disks, { drains: 'osds' });
  if (stall === null) return;
  const text = `VM ${name} was not reset: it is waiting for storage ${stall.storage}`;
  throw new HoldfastError('conflict', text, { hint: `${remedyOf(stall.problem)}.` });
}
