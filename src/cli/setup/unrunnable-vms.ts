// Tells a host that has just joined which of the cluster's VMs its processor or its QEMU cannot run.

import type { ApiClient } from '../../api/client/client.ts';
import { unmetCpu } from '../../model/cpu/cpu.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { HostReply } from '../../schema/cluster/cluster.ts';

export interface UnrunnableVms {
  readonly vms: readonly string[];
  /** Such as `CPU flag pcid`. */
  readonly lacks: string;
}

/** `client` asks the host itself. Bridges and storages are left out, because they are set up after the join. */
export async function unrunnableVms(
  client: ApiClient,
  { capabilities: offer }: HostReply,
): Promise<UnrunnableVms[]> {
  if (offer?.cpu === undefined) return [];
  const byReason = new Map<string, string[]>();
  for (const { name, spec } of await client.call('GET /v1/vms', { query: { catchUp: true } })) {
    if (spec.hardware === undefined) continue;
    const { machineType } = spec.hardware;
    const lacks = offer.machineTypes.includes(machineType)
      ? unmetCpu(spec.hardware, offer)
      : `machine type ${machineType}`;
    if (lacks !== null) byReason.getOrInsertComputed(lacks, () => []).push(name);
  }
  return [...byReason].map(([lacks, vms]) => ({ vms, lacks }));
}

export function unrunnableText({ vms, lacks }: UnrunnableVms): string {
  return `This host cannot run ${namesText(vms)}: it has no ${lacks}.`;
}
