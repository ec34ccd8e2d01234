// `failover: conventional`: restart without checking accessibility. The start of a VM with inaccessible objects is
// tried, fails with `inaccessible`, and is retried after the usual back-off. That is enough on dedicated shared
// storage, where all hosts see what the master sees.

import type { HaStorage } from '../../ha/api.ts';
import { isError } from '../../model/errors.ts';
import { epoch, type VmId } from '../../model/ids.ts';
import type { Accessibility } from '../../storage/api/storage.ts';

export function withoutAsking(storage: HaStorage): HaStorage {
  return {
    ...storage,
    accessibility: (vms = storage.vms().map(({ vm }) => vm)) =>
      new Map(vms.map((vm): [VmId, Accessibility] => [vm, { accessible: true }])),
    async lockStatus(vm) {
      try {
        return await storage.lockStatus(vm); // a live lock is still respected
      } catch (error) {
        if (!isError(error, 'inaccessible')) throw error;
        const last = storage.vm(vm)?.lock.epoch ?? epoch(0);
        return { holder: null, epoch: last, isProtected: true, remainingMs: 0 };
      }
    },
  };
}
