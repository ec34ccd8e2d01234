// Client calls that explain the state of a VM or of a host.

import type { HostExplanationReply, VmExplanationReply } from '../../../schema/monitoring/why.ts';
import type { ApiClient } from '../client.ts';

export function whyVm(client: ApiClient, nameOrId: string): Promise<VmExplanationReply> {
  return client.ask(`/v1/vms/${encodeURIComponent(nameOrId)}/why`);
}

export function whyHost(client: ApiClient, name: string): Promise<HostExplanationReply> {
  return client.ask(`/v1/hosts/${encodeURIComponent(name)}/why`);
}
