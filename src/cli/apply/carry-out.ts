// Carries out the plan of one VM with the requests of `vm create`, `vm set`, `disk resize` and
// `disk set-policy`.

import type { ApiClient } from '../../api/client/client.ts';
import type { VmPlanReply } from '../../schema/vm/plan.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pendingLines, warnOfLag } from '../tables/vm-devices.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { warnIfOneHost } from '../vm/failover-warning.ts';
import { createPlanned } from '../vm/vm-create.ts';
import type { Step } from './steps.ts';

export async function carryOut(session: Session, client: ApiClient, step: Step): Promise<void> {
  const { plan, request } = step;
  if (plan.action === 'none') return;
  const body = { ...request.body, ...defined({ skipRuleCheck: plan.change.skipRuleCheck }) };
  const vm =
    plan.id === null
      ? await createPlanned(session, client, { ...request, body })
      : await session.during(`updating ${plan.name}`, update(session, client, plan.id, plan));
  step.result = vm;
  if (!session.json) session.io.out(plan.id === null ? createdText(vm) : updatedText(vm));
  warnOfLag(session, vm);
  await warnIfOneHost(session, client, vm);
}

/** By id, because the name may belong to another VM by now. */
async function update(
  session: Session,
  client: ApiClient,
  id: string,
  { etag, change, disks }: VmPlanReply,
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
  // Before the policies, because a disk cannot grow while it is being restriped.
  for (const { disk, sizeBytes } of disks) {
    if (sizeBytes === undefined) continue;
    const begun = await client.call('POST /v1/vms/:vm/disks/:disk/resize', {
      vm: id,
      disk,
      body: { sizeBytes },
    });
    await resultOf({ ...session, json: true }, client, begun);
  }
  for (const { disk, policy } of disks) {
    if (policy !== undefined)
      await client.call('POST /v1/vms/:vm/disks/:disk/policy', { vm: id, disk, body: { policy } });
  }
  return { ...(await client.vm(id)), ...defined({ warning: changed?.warning }) };
}

const createdText = ({ name, id }: VmReply): string =>
  `Created VM ${name} (id ${id}). It is powered off.\n`;

function updatedText(vm: VmReply): string {
  const pending = pendingLines(vm).map((line) => line.slice(0, line.indexOf(':')));
  if (pending.length === 0) return `Updated VM ${vm.name}.\n`;
  const until = `Pending until its next start (\`holdfast vm reboot ${vm.name}\`)`;
  return `Updated VM ${vm.name}. ${until}: ${pending.join(', ')}.\n`;
}
