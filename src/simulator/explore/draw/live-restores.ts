// Draws a live restore. Early in the plan a VM is backed up, removed and restored under its name, so that the plan's later
// steps and faults meet the restore. Some hosts or all lose the repository for a while.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan } from '../plan.ts';
import { drawVia } from './choices.ts';

const restoreAtMs = 8000;

export function withLiveRestore(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs } = plan.scenario;
  const vms = plan.scenario.vms.filter(({ storage }) => storage === 'object');
  if (!random.chance(0.15) || vms.length === 0) return plan;
  const vm = random.pick(vms).name;
  const laterMs = (): number => restoreAtMs + random.below(durationMs / 2);
  const steps: Step[] = [
    { atMs: 3000, kind: 'backup', vm, keep: true, via: null },
    { atMs: 5500, kind: 'powerOff', vm, via: null },
    { atMs: 7000, kind: 'removeVm', vm, via: null },
  ];
  for (const atMs of [restoreAtMs, laterMs()])
    steps.push({ atMs, kind: 'restoreLive', vm, via: drawVia(random, cluster.hosts) });
  for (let outages = random.below(4); outages > 0; outages -= 1) {
    const [atMs, forMs] = [laterMs(), random.pick([500, 5000, 20_000])];
    for (const { name: host } of random.chance(0.5) ? cluster.hosts : [random.pick(cluster.hosts)])
      steps.push({ atMs, kind: 'cutRepository', host, forMs });
  }
  return extended(calmed(plan, restoreAtMs / durationMs), steps);
}
