// `disk set-policy`.

import { policyText } from '../../model/policy.ts';
import type { StorageDisks } from '../../storage/api/storage.ts';
import type { EventLog } from '../../telemetry/event-log.ts';
import type { Manager, Policies } from '../api.ts';
import { assertObjectDisk } from '../vm/spec.ts';
import type { VmViews } from '../vm/views.ts';
import { assertNotScratch } from './scratch.ts';

export function createPolicySetting(options: {
  readonly storage: StorageDisks;
  readonly views: VmViews;
  readonly policies: Policies;
  readonly events: EventLog;
  readonly object: Manager['object'];
}): Manager['setDiskPolicy'] {
  const { storage, views, events, object } = options;
  return async (nameOrId, disk, wanted) => {
    const view = views.find(nameOrId);
    assertObjectDisk(view, disk);
    assertNotScratch(view, disk);
    const policy = await options.policies.resolve('policy', wanted);
    await storage.setDiskPolicy(view.vm, disk, policy);
    events.emit(
      'storage.policySet',
      `The policy of ${view.name}/${disk} is ${policyText(policy)} now`,
      { vm: view.vm, name: view.name },
    );
    return object(`${view.name}/${disk}`);
  };
}
