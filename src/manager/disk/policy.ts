// `disk set-policy`.

import { policyText, type StoragePolicy } from '../../model/policy.ts';
import { layersOf } from '../../model/snapshots/chain.ts';
import { isFirmwareState } from '../../model/vm/firmware.ts';
import { hardDisks, objectDisks } from '../../model/vm/vm.ts';
import type { StorageDisks, VmView } from '../../storage/api/storage.ts';
import type { EventLog } from '../../telemetry/event-log.ts';
import type { Manager, Policies } from '../api.ts';
import { refused } from '../vm/refused.ts';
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

  async function set({ vm, name }: VmView, disk: string, policy: StoragePolicy): Promise<void> {
    await storage.setDiskPolicy(vm, disk, policy);
    const text = `The policy of ${name}/${disk} is ${policyText(policy)} now`;
    events.emit('storage.policySet', text, { vm, name });
  }

  /** A VM does not start without these objects, so they must survive what its hard disks survive. */
  function weakerFirmwareState(view: VmView, disk: string, policy: StoragePolicy): string[] {
    const { disks } = view.spec;
    if (!hardDisks(disks).some(({ name }) => name === disk)) return [];
    const tolerated = (name: string) => object(`${view.name}/${name}`).policy.failuresToTolerate;
    const names = objectDisks(disks)
      .filter((one) => isFirmwareState(one) || one.media === 'saved')
      .map(({ name }) => name);
    return names.filter((name) => tolerated(name) < policy.failuresToTolerate);
  }

  return async (nameOrId, disk, wanted) => {
    const view = views.find(nameOrId);
    assertObjectDisk(view, disk);
    assertNotScratch(view, disk);
    const layer = objectDisks(view.spec.disks).find(
      (it) => it.name === disk && it.media === 'layer',
    );
    if (layer !== undefined) {
      const todo = `Change the policy of ${view.name}/${layer.of}, which applies to its layers too.`;
      throw refused('disk', `${disk} is a layer of ${layer.of}`, todo);
    }
    const policy = await options.policies.resolve('policy', wanted);
    const weaker = weakerFirmwareState(view, disk, policy);
    if (weaker.length > 0) storage.checkDiskPolicy(view.vm, disk, policy);
    for (const name of weaker) await set(view, name, { ...policy, stripes: 1 });
    await set(view, disk, policy);
    const { thick: _, ...thin } = policy;
    for (const { name } of layersOf(view.spec, disk)) await set(view, name, thin);
    return object(`${view.name}/${disk}`);
  };
}
