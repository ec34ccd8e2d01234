// `disk set-policy`. It returns when the change is agreed on; the work is done in the background, while the guest runs.

import { changeReport, changesOf } from '../../../model/monitoring/changes.ts';
import { policyWords, type StoragePolicy, strongestFirst } from '../../../model/policy.ts';
import { isFirmwareState } from '../../../model/vm/firmware.ts';
import { hardDisks, objectDisks } from '../../../model/vm/vm.ts';
import type { Storage, VmView } from '../../../storage/api/storage.ts';
import { refused } from '../../refused.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertNotScratch } from '../../vms/definition/scratch.ts';
import { assertObjectDisk } from '../../vms/definition/spec.ts';
import { findObject } from './objects.ts';

export function createPolicySetting(context: VmContext) {
  const { storage, views, events } = context;
  const object = (name: string) => findObject(context, name);

  async function set(store: Storage, { vm, name }: VmView, disk: string, policy: StoragePolicy) {
    const before = storage.objects(vm).find((one) => one.name === disk)?.policy;
    await store.setDiskPolicy(vm, disk, policy);
    const { text, details } = changeReport(
      `The policy of ${name}/${disk} is now: ${policyWords(policy)}`,
      changesOf({ [`${disk}.policy`]: before }, { [`${disk}.policy`]: policy }),
    );
    events.emit('storage.policySet', text, { vm, name }, details);
  }

  /** A VM does not start without these objects, so they must survive what its hard disks survive. */
  function weakerFirmwareState(view: VmView, disk: string, policy: StoragePolicy): string[] {
    const { disks } = view.spec;
    if (!hardDisks(disks).some(({ name }) => name === disk)) return [];
    const policyOf = (name: string) => object(`${view.name}/${name}`).policy;
    const names = objectDisks(disks)
      .filter((one) => isFirmwareState(one))
      .map(({ name }) => name);
    return names.filter((name) => strongestFirst(policy, policyOf(name)) < 0);
  }

  return async (nameOrId: string, disk: string, wanted: string | StoragePolicy) => {
    const view = views.findOwner(nameOrId);
    assertObjectDisk(view, disk);
    assertNotScratch(view, disk);
    assertOwnPolicy(view, disk);
    const policy = await context.policies.resolve('policy', wanted);
    await context.projectLimits.assertPlace(view.spec, { policy }); // before the firmware's state follows
    const weaker = weakerFirmwareState(view, disk, policy);
    if (weaker.length > 0) await storage.checkDiskPolicy(view.vm, disk, policy);
    for (const name of weaker) await set(storage.unlimited, view, name, { ...policy, stripes: 1 });
    await set(storage, view, disk, policy);
    return object(`${view.name}/${disk}`);
  };
}

function assertOwnPolicy({ name: vm, spec }: VmView, disk: string): void {
  const { media, of } = objectDisks(spec.disks).find(({ name }) => name === disk) ?? {};
  if (media === 'memory') {
    throw refused('disk', `${disk} is saved memory`, "It follows the policies of the VM's disks.");
  }
  if (of === undefined) return;
  const hint = `Change the policy of ${vm}/${of}, which applies to it too.`;
  throw refused('disk', `${disk} is a ${media === 'layer' ? 'layer' : 'copy'} of ${of}`, hint);
}
