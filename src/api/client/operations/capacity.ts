// Client calls for what-if, admission control, balancing and the load of hosts.

import type {
  AdmissionBody,
  AdmissionReply,
  AutoBalancingReply,
  BalancePlanReply,
  WhatIfBody,
  WhatIfReply,
} from '../../../schema/cluster/capacity.ts';
import type { HostReply } from '../../../schema/cluster/cluster.ts';
import type { ApiClient } from '../client.ts';

export function whatIf(client: ApiClient, body: WhatIfBody): Promise<WhatIfReply> {
  return client.command('POST', '/v1/cluster/what-if', body);
}

export function admissionStatus(client: ApiClient): Promise<AdmissionReply> {
  return client.ask('/v1/cluster/admission');
}

export function setAdmission(client: ApiClient, body: AdmissionBody): Promise<AdmissionReply> {
  return client.command('PATCH', '/v1/cluster/admission', body);
}

/** A large cluster may take longer than a question is given. */
export function balancePlan(client: ApiClient): Promise<BalancePlanReply> {
  return client.command('GET', '/v1/cluster/balance', null);
}

export async function balancingMove(client: ApiClient, vm: string, to: string): Promise<void> {
  await client.command('POST', '/v1/cluster/balance/moves', { vm, to });
}

export function setAutoBalancing(client: ApiClient, vms: boolean): Promise<AutoBalancingReply> {
  return client.command('PUT', '/v1/cluster/balance/auto', { vms });
}

/** An older daemon ignores the query. */
export function hostsWithLoad(client: ApiClient): Promise<readonly HostReply[]> {
  return client.ask('/v1/hosts?load=true');
}
