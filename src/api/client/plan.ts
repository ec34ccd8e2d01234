// Client call for the plan of VM definitions.

import type { PlanRequestBody, VmPlanReply } from '../../schema/vm/plan.ts';
import { type ApiClient, ApiError } from './client.ts';

export async function planVms(
  client: ApiClient,
  body: PlanRequestBody,
): Promise<readonly VmPlanReply[]> {
  try {
    return await client.command<readonly VmPlanReply[]>('POST', '/v1/plans', body);
  } catch (error) {
    if (!(error instanceof ApiError) || !error.message.includes('no POST /v1/plans')) throw error;
    const reply = {
      code: 'upgrade-required',
      message: 'The daemon that answered runs a release that cannot apply VM files.',
      todo: 'Upgrade that host, or ask an upgraded one with --socket.',
    };
    throw new ApiError(reply, { cause: error });
  }
}
