// The warning of a task that has created objects while hosts were down.

import type { VmId } from '../../model/ids.ts';
import { hostsNeeded } from '../../model/policy.ts';
import type { StorageInventory } from '../../storage/api/storage.ts';
import type { TaskControl } from './registry.ts';

export type ObjectLister = Pick<StorageInventory, 'objects'>;

export function warnIfDegraded(storage: ObjectLister, vm: VmId, task: TaskControl): void {
  const disks = storage.objects(vm).filter(({ kind }) => kind === 'disk');
  const isComplete = ({ voters, components, policy }: (typeof disks)[number]): boolean =>
    voters.length >= hostsNeeded(policy) &&
    new Set(components.map(({ mirror }) => mirror)).size >= (policy.replicas ?? 0);
  if (disks.every(isComplete)) return;
  task.warn(
    'A host is down, so the new data is on fewer hosts than its policy asks for. It is repaired when that host returns.',
  );
}
