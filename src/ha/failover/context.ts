// The state that the parts of the failover machine share.

import type { VmId } from '../../model/ids.ts';
import type { Accessibility } from '../../storage/api/storage.ts';
import type { AttemptLog } from './attempts.ts';
import type { EntryTable } from './entry-table.ts';
import type { World } from './io.ts';
import type { Outbox } from './outbox.ts';

export interface FailoverContext {
  readonly world: World;
  readonly entries: EntryTable;
  readonly attempts: AttemptLog;
  readonly outbox: Outbox;
  readonly leaseDurationMs: () => number;
}

const unknownVm: Accessibility = {
  accessible: false,
  object: null,
  hosts: [],
  text: 'this host does not know the VM',
};

export function accessibilityOf(world: World, vm: VmId): Accessibility {
  return world.accessibility([vm]).get(vm) ?? unknownVm;
}
