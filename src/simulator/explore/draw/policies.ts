// Draws storage policies that the cluster can meet, and changes of them.

import { hostsNeeded, type StoragePolicy } from '../../../model/policy.ts';
import type { ScenarioHost, Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { type Plan, withScenario } from '../plan.ts';
import { drawVia, type Scope } from './choices.ts';

/** Returns those of the wanted numbers of failures that a cluster of these hosts can tolerate. */
export function possibleFailures(
  wanted: readonly number[],
  hosts: readonly ScenarioHost[],
): readonly number[] {
  const full = hosts.filter(({ kind }) => kind === 'full').length;
  return wanted.filter((failuresToTolerate) => {
    const needed = hostsNeeded({ failuresToTolerate, stripes: 1 });
    return needed <= hosts.length && failuresToTolerate + 1 <= full;
  });
}

export function drawPolicyChanges(random: SeededRandom, { hosts, vms, durationMs }: Scope): Step[] {
  if (vms.length === 0 || !random.chance(0.35)) return [];
  const possible = possibleFailures([0, 1, 1, 2, 2, 3], hosts);
  const hasFast = hosts.some(({ devices = [] }) => devices.length > 0);
  const soonMs = random.pick([2000, 10_000, 30_000]);
  return Array.from({ length: 1 + random.below(5) }, (_, index): Step => {
    const own = random.stream(`change ${index}`);
    const vm = own.pick(vms);
    return {
      atMs: 500 + own.below(own.chance(0.5) ? soonMs : durationMs - 500),
      kind: 'setPolicy',
      vm: vm.name,
      disk: `disk${own.below(vm.disksBytes.length)}`,
      policy: {
        failuresToTolerate: own.pick(possible),
        // With another number of stripes the whole disk is rebuilt; otherwise only replicas are added and removed.
        stripes: own.pick([...Array<number>(4).fill(vm.policy.stripes), 1, 2, 3]),
        ...(own.chance(0.15) ? { thick: true } : {}),
        ...(hasFast && own.chance(0.3) ? { deviceClass: 'fast' as const } : {}),
      },
      via: drawVia(own, hosts),
    };
  });
}

/** In some seeds, most policies give every voter a replica: those of the VMs, and those that they are changed to. */
export function withExtraReplicas(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.3)) return plan;
  const { scenario } = plan;
  const { hosts } = scenario.cluster;
  const raised = (policy: StoragePolicy, among: readonly ScenarioHost[]): StoragePolicy => {
    const replicas = hostsNeeded(policy);
    const able = among.filter(
      ({ kind, devices }) => kind === 'full' && (policy.deviceClass === undefined || devices),
    );
    const isPossible = replicas > 1 && able.length >= replicas;
    return isPossible && random.chance(0.8) ? { ...policy, replicas } : policy;
  };
  const vms = scenario.vms.map((vm) => {
    const own = hosts.filter(({ name }) => vm.components?.includes(name));
    return { ...vm, policy: raised(vm.policy, own) };
  });
  const steps = scenario.steps.map((step) =>
    step.kind === 'setPolicy' ? { ...step, policy: raised(step.policy, hosts) } : step,
  );
  return withScenario(plan, { vms, steps });
}
