// The warning of a task that has created objects while hosts were down.

import type { VmId } from '../../model/ids.ts';
import { hostsNeeded } from '../../model/policy.ts';
import type { StorageInventory } from '../../storage/api/storage.ts';
import type { TaskControl } from './registry.ts';

export type ObjectLister = Pick<StorageInventory, 'objects'>;

export function warnIfDegraded(storage: ObjectLister, vm: VmId, task: TaskControl): void {
  const disks = storage.objects(vm).filter(({ kind }) => kind === 'disk');
  const lacksReplicas = ({ components, policy }: (typeof disks)[number]): boolean =>
    new Set(components.map(({ mirror }) => mirror)).size < (policy.replicas ?? 0);
  const effect = 'so the new data is on fewer hosts than its policy asks for';
  if (disks.some(({ voters, policy }) => voters.length < hostsNeeded(policy)))
    task.warn(`A host is down, ${effect}. It is repaired when that host returns.`);
  else if (disks.some(lacksReplicas))
    task.warn(
      `A host or device is missing, ${effect}. It is repaired when that is back or replaced.`,
    );
}
