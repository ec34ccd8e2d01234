// Carries out the plan for an existing VM, with the requests of `vm set`, `disk resize` and `disk set-policy`.

import type { VmCheckBody, VmPlanReply } from '../../schema/vm/plan.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { ApiClient } from './client.ts';
import { taskResult } from './tasks.ts';

/** By id, because the name may belong to another VM by now. */
export async function updateVm(
  client: ApiClient,
  id: string,
  {
    etag,
    change,
    disks,
  }: Pick<VmPlanReply, 'etag'> & Required<Pick<VmCheckBody, 'change' | 'disks'>>,
): Promise<VmReply> {
  // What somebody else has changed since the plan was made is not overwritten.
  const condition = etag === undefined ? undefined : { etag };
  const setRequired = (disk: string, required: boolean) =>
    client.call('POST /v1/vms/:vm/required', { vm: id, body: { disk, required } }, condition);
  // A disk has to be required before the VM boots from it, and until it no longer does.
  for (const { disk, required } of disks) {
    if (required === true) await setRequired(disk, required);
  }
  const changed =
    Object.keys(change).length > 0
      ? await client.call('PATCH /v1/vms/:vm', { vm: id, body: change }, condition)
      : null;
  for (const { disk, required } of disks) {
    if (required === false) await setRequired(disk, required);
  }
  const warnings = new Set(changed?.warning === undefined ? [] : [changed.warning]);
  // Before the policies, because a disk cannot grow while it is being restriped.
  for (const { disk, sizeBytes } of disks) {
    if (sizeBytes === undefined) continue;
    const begun = await client.call('POST /v1/vms/:vm/disks/:disk/resize', {
      vm: id,
      disk,
      body: { sizeBytes },
    });
    await taskResult(client, begun, (text) => warnings.add(text));
  }
  for (const { disk, policy } of disks) {
    if (policy !== undefined)
      await client.call('POST /v1/vms/:vm/disks/:disk/policy', { vm: id, disk, body: { policy } });
  }
  const warning = [...warnings].join('. ');
  return { ...(await client.vm(id)), ...(warning !== '' && { warning }) };
}
