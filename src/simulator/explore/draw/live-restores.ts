// Draws a live restore. Early in the plan a VM is backed up, and then restored under its name or over its disks, so that the
// plan's later steps and faults meet the restore. Some hosts or all lose the repository for a while. If `withCeph` puts the VM on
// Ceph, the restore goes there.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan } from '../plan.ts';
import { drawVia } from './choices.ts';

const restoreAtMs = 8000;

export function withLiveRestore(random: SeededRandom, plan: Plan): Plan {
  const { cluster } = plan.scenario;
  const vms = plan.scenario.vms.filter(({ storage }) => storage === 'object');
  if (!random.chance(0.15) || vms.length === 0) return plan;
  const vm = random.pick(vms).name;
  const steps: Step[] = [
    { atMs: 3000, kind: 'backup', vm, keep: true, via: null },
    { atMs: 5500, kind: 'powerOff', vm, via: null },
    { atMs: 7000, kind: 'removeVm', vm, via: null },
  ];
  for (const atMs of [restoreAtMs, laterMs(random, plan)])
    steps.push({ atMs, kind: 'restoreLive', vm, via: drawVia(random, cluster.hosts) });
  return withOutages(random, plan, steps);
}

/** Most of these restores are cancelled, some just as they begin or end. The guest then boots, and reads the former disks. */
export function withLiveReplacement(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs, steps: others } = plan.scenario;
  const vms = plan.scenario.vms.filter(({ storage }) => storage === 'object');
  if (!random.chance(0.1) || vms.length === 0) return plan;
  if (others.some(({ kind }) => kind === 'restoreLive')) return plan;
  const vm = random.pick(vms).name;
  const via = (): string | null => drawVia(random, cluster.hosts);
  const steps: Step[] = [{ atMs: 2000, kind: 'backup', vm, keep: true, via: null }];
  if (random.chance(0.3))
    steps.push({ atMs: 4500, kind: 'createSnapshot', vm, snapshot: 'former', via: null });
  const againMs = durationMs / 2 + random.below(durationMs / 4);
  for (const atMs of [restoreAtMs, Math.round(againMs)]) {
    steps.push({ atMs: atMs - 2000, kind: 'powerOff', vm, via: null });
    steps.push({ atMs, kind: 'replaceLive', vm, via: via() });
    const endMs = atMs + random.below(random.pick([1000, 5000, 15_000]));
    for (let users = random.pick([0, 1, 1, 2]); users > 0; users -= 1)
      steps.push({ atMs: endMs, kind: 'cancelRestore', vm, via: via() });
    steps.push({ atMs: endMs + random.pick([300, 3000, 3000]), kind: 'powerOn', vm, via: via() });
  }
  return withOutages(random, plan, steps);
}

/** Adds the steps of a restore, and outages of its repository. */
function withOutages(random: SeededRandom, plan: Plan, ofRestore: readonly Step[]): Plan {
  const { cluster, durationMs } = plan.scenario;
  const steps = [...ofRestore];
  for (let outages = random.below(4); outages > 0; outages -= 1) {
    const [atMs, forMs] = [laterMs(random, plan), random.pick([500, 5000, 20_000])];
    for (const { name: host } of random.chance(0.5) ? cluster.hosts : [random.pick(cluster.hosts)])
      steps.push({ atMs, kind: 'cutRepository', host, forMs });
  }
  return extended(calmed(plan, restoreAtMs / durationMs), steps);
}

function laterMs(random: SeededRandom, { scenario }: Plan): number {
  return restoreAtMs + random.below(scenario.durationMs / 2);
}
