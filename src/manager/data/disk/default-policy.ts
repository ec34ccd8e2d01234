// `policy default`. A cluster may get its default before it has all its hosts, so too few hosts are no reason to refuse.

import { countHosts, hasHostsFor } from '../../../model/storage/shrinking.ts';
import { counted } from '../../../model/text/counted.ts';
import type { PolicyReply } from '../../../schema/storage/storage.ts';
import type { HostContext } from '../../context/host.ts';

export async function setDefaultPolicy(
  { policies, members, isWitness }: HostContext,
  name: string,
): Promise<PolicyReply & { readonly warning?: string }> {
  const reply = await policies.setDefault(name);
  const hosts = countHosts(members(), isWitness);
  if (hasHostsFor(await policies.resolve('policy', name), hosts)) return reply;
  const [need, have] =
    hosts.all < reply.hostsNeeded
      ? [counted(reply.hostsNeeded, 'host'), hosts.all]
      : [`${counted(reply.replicas, 'host')} for its replicas`, hosts.full];
  const warning = `Policy ${name} needs ${need}, and the cluster has ${have}. Until it has more, a disk can be created only with another policy.`;
  return { ...reply, warning };
}
