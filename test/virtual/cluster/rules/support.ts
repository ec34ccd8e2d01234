// Clusters with several small VMs that have placement rules.

import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

export function definition(name: string, rules: Partial<VmRequest> = {}): VmRequest {
  return { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], ...rules };
}

/** Three hosts, and these VMs powered off. Their guests hardly write. */
export async function clusterWith(vms: Record<string, Partial<VmRequest>>): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 10_000 });
  const { manager } = cluster.machine('host-1');
  for (const [name, rules] of Object.entries(vms)) {
    await cluster.wait(manager.createVm(definition(name, rules)));
  }
  await cluster.run(1000);
  return cluster;
}

/** Starts the VM, and waits until it is protected. */
export async function start(cluster: Cluster, name: string, on?: string): Promise<void> {
  const { manager } = cluster.machine('host-2');
  await cluster.wait(manager.startVm(name, on === undefined ? {} : { on: hostId(on) }));
  await cluster.until(() => manager.vm(name).protection.status === 'protected', 10_000);
  await cluster.run(200);
}
