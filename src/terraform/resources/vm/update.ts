// Changes a VM in place. Its settings go through `POST /v1/plans`, as those of `holdfast apply` do. What that leaves to
// other commands is done here: the name, the power state, CD-ROMs, and adding, moving and removing disks.

import { ApiError } from '../../../api/client/client.ts';
import { taskResult } from '../../../api/client/tasks.ts';
import { updateVm } from '../../../api/client/vm-update.ts';
import { publicSource } from '../../../model/images/image.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { mapItems, type Values, valueAt } from '../../schema/values.ts';
import type { Work } from '../resource.ts';
import { type Disks, disksOf, hardDisksOf, requestOf } from './definition.ts';
import { start, stop } from './power.ts';

const roundingBytes = 2 ** 20;

/** What destroys data comes after everything that the cluster may refuse. */
export async function changeVm(work: Work, prior: Values): Promise<void> {
  const { client, config, planned } = work;
  const vm = String(prior['id']);
  const present = await presentDisks(work, vm, disksOf(prior));
  if (planned['power'] === 'off' && prior['power'] !== 'off') await stop(work, vm);
  const disks = await addDisks(work, vm, present);
  await moveDisks(work, vm, present);
  await changeDrives(work, vm, prior);
  await changeSettings(work, vm, disks);
  for (const [label, { name }] of Object.entries(disks)) {
    if (label in disksOf(config)) continue;
    const place = { vm, disk: String(name) };
    await taskResult(client, await client.call('DELETE /v1/vms/:vm/disks/:disk', place));
  }
  if (planned['power'] === 'running' && prior['power'] !== 'running') await start(work, vm);
}

/** A saved plan may be old, and the name of a removed disk is used again. Throws if a disk is no longer the planned one. */
async function presentDisks({ client, config }: Work, vm: string, before: Disks): Promise<Disks> {
  const live = hardDisksOf(await client.vm(vm));
  const entries = Object.entries(before).filter(([label, { name, sizeBytes }]) => {
    const disk = live.find((one) => one.name === name);
    const isKept = label in disksOf(config);
    if (disk === undefined && !isKept) return false;
    const differenceBytes = Math.abs(Number(valueAt(disk, 'sizeBytes')) - Number(sizeBytes));
    if (disk === undefined || (!isKept && differenceBytes >= roundingBytes))
      throw new Error(`Disk "${label}" has changed since the plan. Plan again.`);
    return true;
  });
  return Object.fromEntries(entries);
}

/** Returns the old and the new disks, each with its name. */
async function addDisks({ client, config, note }: Work, vm: string, before: Disks): Promise<Disks> {
  let disks = before;
  for (const label of Object.keys(disksOf(config)).filter((one) => !(one in before))) {
    const wanted = disksOf(config)[label] as Values;
    const begun = await client.call('POST /v1/vms/:vm/disks', { vm, body: wanted });
    disks = { ...disks, [label]: { ...wanted, name: (await taskResult(client, begun)).disk } };
    note({ disks });
  }
  return disks;
}

async function moveDisks({ client, config }: Work, vm: string, before: Disks): Promise<void> {
  for (const [label, { name, storage }] of Object.entries(before)) {
    const to = disksOf(config)[label]?.['storage'];
    if (typeof to !== 'string' || to === storage) continue;
    const move = { vm, disk: String(name), body: { to } };
    await taskResult(client, await client.call('POST /v1/vms/:vm/disks/:disk/move', move));
  }
}

/** Only a change of the configuration counts: an installer that was ejected must not come back. */
async function changeDrives({ client, config }: Work, vm: string, prior: Values): Promise<void> {
  for (const drive of cdromNames) {
    const from = valueAt(config[drive], 'from') as string | undefined;
    if (from === valueAt(prior[drive], 'from')) continue;
    const present = (await client.vm(vm)).spec.disks.find(({ name }) => name === drive);
    if (from === undefined) {
      if (present === undefined) continue;
      await taskResult(
        client,
        await client.call('DELETE /v1/vms/:vm/drives/:drive', { vm, drive }),
      );
    } else if (prior[drive] !== undefined || valueAt(present, 'source') !== publicSource(from)) {
      const insert = { vm, drive, body: { from } };
      await taskResult(client, await client.call('PUT /v1/vms/:vm/drives/:drive', insert));
    }
  }
}

async function changeSettings(work: Work, id: string, disks: Disks): Promise<void> {
  const { client, config, diagnostics } = work;
  const live = await client.vm(id);
  const { name, cdrom: _, cdrom2: _2, ...settings } = config;
  // A plan finds the VM by its name, and leaves cloud-init alone unless the definition has it.
  const current = { name: live.name, cloudInit: live.spec.cloudInit && {}, ...settings };
  const request = requestOf(current, positionalDisks(live, disks, disksOf(config)));
  const [plan] = await client.call('POST /v1/plans', { body: { vms: [request] } });
  if (plan?.id !== id) throw new Error(`VM ${live.name} has just been renamed or removed.`);
  const [refusal] = plan.refusals;
  if (refusal !== undefined) {
    const message = plan.refusals.map((one) => one.message).join('\n');
    throw new ApiError({ ...refusal, message });
  }
  const change = { ...plan.change, ...(name !== live.name && { name: String(name) }) };
  const { warning } = await updateVm(client, id, { ...plan, change });
  if (warning !== undefined) diagnostics.warn(`Changed VM ${String(name)}`, warning);
}

/** A plan matches disks by position, so this has an entry for each disk of the VM. One without a block stays as it is. */
function positionalDisks(live: VmReply, labelled: Disks, wanted: Disks): Values[] {
  const unplanned = ['name', 'from', 'storage', 'adopted'];
  return hardDisksOf(live).map((disk) => {
    const label = Object.keys(wanted).find((one) => labelled[one]?.['name'] === disk.name);
    const entry = wanted[label ?? ''] ?? { ...disk, policy: undefined };
    return mapItems(entry, (value, key) => (unplanned.includes(key) ? undefined : value)) as Values;
  });
}
