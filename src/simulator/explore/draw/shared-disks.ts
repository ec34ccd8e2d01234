// Draws the kind of shared storage, the hosts' fence agents, and an administrator who states that hosts are off.

import { mounts } from '../../../scenario/cluster.ts';
import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan, withScenario } from '../plan.ts';
import { drawVia } from './choices.ts';

export function withSharedDisks(random: SeededRandom, plan: Plan): Plan {
  const { vms, cluster, steps } = plan.scenario;
  if (vms.every(({ storage }) => storage !== 'shared')) return plan;
  const mounted = vms.map((vm) =>
    vm.storage === 'shared' ? { ...vm, mount: random.stream(vm.name).pick([...mounts]) } : vm,
  );
  // An agent's power-off is a fault that the budget has not admitted.
  const agents = plan.faultBound !== 'policy' && random.chance(0.4) ? cluster.hosts : [];
  const more: Step[] = [
    ...agents.map(({ name }): Step => ({ atMs: 0, kind: 'fenceAgent', host: name })),
    ...steps.flatMap((step): Step[] => {
      if (step.kind !== 'crash' || !random.chance(0.6)) return [];
      const atMs = step.atMs + 2000 + random.below(8000);
      return [{ atMs, kind: 'confirmOff', host: step.host, via: drawVia(random, cluster.hosts) }];
    }),
  ];
  return extended(withScenario(plan, { vms: mounted }), more);
}
