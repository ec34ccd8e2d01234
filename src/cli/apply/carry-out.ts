// Carries out the plans of `apply`, and says what was done.

import { updateVm } from '../../api/client/vm-update.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { warnIfOneHost } from '../create/failover-warning.ts';
import { createPlanned } from '../create/vm-create.ts';
import { Interrupted, printVmFailure } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { pendingLines, warnOfLag } from '../tables/vm-devices.ts';
import { assertGroupsApplied, carryOutGroup, type GroupStep } from './group-steps.ts';
import type { Step } from './steps.ts';

/** The groups come first, because the VMs may name them. A step that fails gets its error, and the others go on. */
export async function carryOut(
  session: Session,
  groups: readonly GroupStep[],
  steps: readonly Step[],
): Promise<void> {
  const failing = (name: string, errors: unknown[]) => (error: unknown) => {
    if (error instanceof Interrupted) throw error;
    errors.push(error);
    printVmFailure(session.io, name, error, session.format);
  };
  for (const step of groups)
    await carryOutGroup(session, step).catch(
      failing(`firewall group ${step.group.name}`, step.errors),
    );
  for (const step of steps)
    await carryOutVm(session, step, groups).catch(failing(step.plan.name, step.errors));
}

async function carryOutVm(
  session: Session,
  step: Step,
  groups: readonly GroupStep[],
): Promise<void> {
  const { plan, request } = step;
  if (plan.action === 'none') return;
  assertGroupsApplied(request.body, groups);
  const body = { ...request.body, ...defined({ skipRuleCheck: plan.change.skipRuleCheck }) };
  const client = await session.client();
  const vm =
    plan.id === null
      ? await createPlanned(session, { ...request, body })
      : await session.during(`updating ${plan.name}`, updateVm(client, plan.id, plan));
  step.result = vm;
  if (!session.json) session.io.out(plan.id === null ? createdText(vm) : updatedText(vm));
  warnOfLag(session, vm);
  await warnIfOneHost(session, vm);
}

const createdText = ({ name, id }: VmReply): string =>
  `Created VM ${name} (id ${id}). It is powered off.\n`;

function updatedText(vm: VmReply): string {
  const pending = pendingLines(vm).map((line) => line.slice(0, line.indexOf(':')));
  if (pending.length === 0) return `Updated VM ${vm.name}.\n`;
  const until = `Pending until its next start (\`holdfast vm reboot ${vm.name}\`)`;
  return `Updated VM ${vm.name}. ${until}: ${pending.join(', ')}.\n`;
}
