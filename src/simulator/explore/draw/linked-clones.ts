// Draws clones of the VMs on Ceph, which are linked, and flattens some of them. Most begin close to another step of the plan.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { drawVia } from './choices.ts';

/** It only adds to a plan. */
export function withLinkedClones(random: SeededRandom, plan: Plan): Plan {
  const { vms, cluster, steps, durationMs } = plan.scenario;
  const sources = vms.filter(({ cephDisks = [] }) => cephDisks.length > 0);
  if (sources.length === 0 || !random.chance(0.5)) return plan;
  const own: Step[] = [];
  for (let index = random.pick([2, 4, 8]); index > 0; index--) {
    const one = random.stream(String(index));
    const rival = steps.length > 0 && one.chance(0.7) ? one.pick(steps) : null;
    const atMs = Math.max(0, rival ? rival.atMs - one.below(1500) : one.below(durationMs));
    const { name: vm } = one.pick(sources);
    const as = `${vm}-linked-${index}`;
    own.push({ atMs, kind: 'clone', vm, as, via: drawVia(one, cluster.hosts) });
    const via = drawVia(one, cluster.hosts);
    if (one.chance(0.5)) own.push({ atMs: atMs + one.below(6000), kind: 'flattenClone', as, via });
  }
  const kept = own.filter(({ atMs }) => atMs < durationMs);
  return extended(plan, kept, []);
}
