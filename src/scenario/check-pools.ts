// Reports device pools that a scenario's hosts, VMs or steps name, and that its cluster does not have.

import { requestsOf } from '../model/passthrough/requests.ts';
import { busOfKind, type ScenarioCluster, type ScenarioVm } from './cluster.ts';
import type { Step } from './steps/steps.ts';

export function poolProblems(
  { pools = {}, hosts }: ScenarioCluster,
  vms: readonly ScenarioVm[],
  steps: readonly Step[],
): string[] {
  const kinds = new Map(Object.entries(pools));
  const ofHosts = hosts.flatMap(({ name, kind, poolDevices }) =>
    Object.keys(poolDevices ?? {}).flatMap((pool) => {
      if (kind === 'witness') return `${name} is a witness, and can have no device of pool ${pool}`;
      return kinds.has(pool) ? [] : `${name} has devices of ${pool}, which is not in cluster.pools`;
    }),
  );
  const changed = steps.flatMap((step) =>
    step.kind === 'setVm' && step.pci ? { name: step.vm, pci: step.pci } : [],
  );
  const ofVms = [...vms, ...changed].flatMap((vm) =>
    requestsOf(vm).flatMap(({ bus, pool }) => {
      const kind = kinds.get(pool);
      if (kind === undefined) return `${vm.name} asks for ${pool}, which is not in cluster.pools`;
      return busOfKind(kind) === bus ? [] : `${vm.name} must list ${pool} under ${busOfKind(kind)}`;
    }),
  );
  const ofSteps = steps.flatMap((step) => {
    if (step.kind !== 'pullPoolDevice' && step.kind !== 'plugPoolDevice') return [];
    const { poolDevices = {} } = hosts.find(({ name }) => name === step.host) ?? {};
    return Object.hasOwn(poolDevices, step.pool)
      ? []
      : `${step.kind}: ${step.host} has no device of pool ${step.pool}`;
  });
  return [...new Set([...ofHosts, ...ofVms, ...ofSteps])];
}
