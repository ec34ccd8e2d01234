// Plans `apply`: examines the images of new VMs on this machine, and has a host compare all definitions with the cluster.

import { type ApiClient, ApiError } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { StoredGroup } from '../../model/network/firewall-group.ts';
import type { VmPlanReply } from '../../schema/vm/plan.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { planCreation } from '../create/vm-create.ts';
import { type ImportPlan, type VmSource, withoutImages } from '../images/import.ts';
import type { Session } from '../shell/session.ts';

/** One VM of the files. */
export interface Step {
  readonly plan: VmPlanReply;
  readonly request: ImportPlan;
  /** Why it was refused, or has failed. */
  readonly errors: unknown[];
  /** The VM, once it is created or updated. */
  result: VmReply | null;
}

export async function planSteps(
  client: ApiClient,
  sources: readonly VmSource[],
  firewallGroups: readonly StoredGroup[],
  session?: Session,
): Promise<Step[]> {
  const existing = new Set((await client.vms()).map(({ name }) => name));
  const steps: Step[] = [];
  for (const source of sources) {
    const { name } = source;
    const step: Step = {
      plan: refused(name),
      // An image is only the first content of a disk. For a VM that exists it is not read, and may be long gone.
      request: { body: withoutImages(source), images: new Map() },
      errors: [],
      result: null,
    };
    try {
      steps.push(
        existing.has(name) ? step : { ...step, request: await planCreation(source, session) },
      );
    } catch (error) {
      steps.push({ ...step, errors: [error] });
    }
  }
  const requests = steps.flatMap(({ request, errors }) => (errors.length === 0 ? [request] : []));
  const plans = await client.call('POST /v1/plans', {
    body: {
      vms: requests.map(({ body }) => body),
      imports: requests.flatMap(({ body, images }) => (images.size > 0 ? [body.name] : [])),
      ...(firewallGroups.length > 0 && { firewallGroups }),
    },
  });
  const byName = new Map(plans.map((plan) => [plan.name, plan]));
  return steps.map((step) => {
    const plan = byName.get(step.plan.name);
    if (plan === undefined) return step;
    // The request for an existing VM has no images, and that for a new one has defaults.
    if (plan.action !== 'refuse' && existing.has(plan.name) !== (plan.id !== null)) {
      const text = `VM ${plan.name} has just been ${plan.id === null ? 'removed' : 'created'}`;
      return { ...step, errors: [new HoldfastError('conflict', text, { hint: 'Try again.' })] };
    }
    return { ...step, plan, errors: plan.refusals.map((reply) => new ApiError(reply)) };
  });
}

function refused(name: string): VmPlanReply {
  const nothing = { differences: [], change: {}, disks: [], notes: [], refusals: [] };
  return { name, id: null, action: 'refuse', ...nothing };
}
