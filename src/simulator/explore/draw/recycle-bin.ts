// Sends a plan's removals of VMs through the recycle bin, and draws restores and purges amid its faults. Some are asked of
// two hosts at the same moment, which may be on both sides of a partition.

import type { ScenarioCluster, Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { devicesOf, drawVia } from './choices.ts';

export function withRecycleBin(random: SeededRandom, plan: Plan): Plan {
  const { steps: others, durationMs, cluster } = plan.scenario;
  if (!others.some(({ kind }) => kind === 'removeVm') || !random.chance(0.5)) return plan;
  const steps = others.flatMap((step, index): Step[] => {
    if (step.kind !== 'removeVm') return [step];
    const own = random.stream(`step ${index}`);
    const atMs = step.atMs + 1 + own.below(own.pick([50, 1000, 10_000]));
    const request = (kind: 'restoreRemoved' | 'purgeRemoved' | 'powerOn', afterMs: number) => ({
      atMs: atMs + own.below(afterMs),
      kind,
      vm: step.vm,
      via: drawVia(own, cluster.hosts),
    });
    const requests = [
      ...(own.chance(0.7) ? [request('restoreRemoved', 10), request('powerOn', 3000)] : []),
      ...(own.chance(0.4) ? [request('purgeRemoved', own.pick([10, 5000]))] : []),
    ];
    return [{ ...step, toBin: true }, ...requests.filter((one) => one.atMs < durationMs)];
  });
  return { ...plan, scenario: { ...plan.scenario, steps: steps.sort((a, b) => a.atMs - b.atMs) } };
}

/** Most drawn removals and reverts name something that does not exist. These follow the step that makes it. */
function drawMistakes(random: SeededRandom, { scenario }: Plan): Step[] {
  const mistakes = scenario.steps.flatMap((step): Step[] => {
    if (step.kind !== 'addDisk' && step.kind !== 'createSnapshot') return [];
    const common = { atMs: step.atMs + 1000 + random.below(1000), vm: step.vm, via: null };
    if (!random.chance(0.4)) return [];
    return step.kind === 'addDisk'
      ? [{ ...common, kind: 'removeDisk', disk: 'disk1' }]
      : [{ ...common, kind: 'revertSnapshot', snapshot: step.snapshot }];
  });
  return mistakes.filter(({ atMs }) => atMs < scenario.durationMs);
}

/** Undoes and purges removals of disks, reverts and live restores. Only a removed disk comes back to a VM that runs. */
export function withDiskReturns(random: SeededRandom, plan: Plan): Plan {
  const { durationMs, cluster } = plan.scenario;
  if (!random.chance(0.6)) return plan;
  const others = [...plan.scenario.steps, ...drawMistakes(random.stream('mistakes'), plan)];
  const added = others.flatMap((step, index): Step[] => {
    const { kind } = step;
    if (kind !== 'removeDisk' && kind !== 'revertSnapshot' && kind !== 'replaceLive') return [];
    const own = random.stream(`step ${index}`);
    const atMs = step.atMs + 1 + own.below(own.pick([300, 3000, 10_000]));
    const at = (afterMs: number) => ({
      atMs: atMs + afterMs,
      vm: step.vm,
      via: drawVia(own, cluster.hosts),
    });
    const which = own.chance(0.25) && { oldest: true };
    const undo: Step[] =
      kind === 'removeDisk'
        ? [{ ...at(0), kind: 'restoreDisks', ...which }]
        : [
            { ...at(0), kind: 'powerOff' },
            { ...at(1500), kind: 'restoreDisks', ...which },
            { ...at(1500 + own.below(2000)), kind: 'powerOn' },
          ];
    const purge: Step = {
      ...at(own.pick([0, 1500]) + own.below(20)),
      kind: 'purgeDisks',
      ...which,
    };
    return [...(own.chance(0.6) ? undo : []), ...(own.chance(0.25) ? [purge] : [])];
  });
  const steps = [...others, ...added.filter(({ atMs }) => atMs < durationMs)];
  return { ...plan, scenario: { ...plan.scenario, steps: steps.sort((a, b) => a.atMs - b.atMs) } };
}

/** Follows what fills the bin with what could cost an item: the same command again, the removal of a snapshot, a copy out of the bin,
 * and a slow drain. Some commands get `purge`. The plan's faults take hosts away meanwhile. */
export function withHazardsToUndo(random: SeededRandom, plan: Plan): Plan {
  const { cluster } = plan.scenario;
  if (!random.chance(0.7)) return plan;
  const drawn = [...plan.scenario.steps, ...drawLongStay(random.stream('long stay'), plan)];
  const steps = drawn.map((step, index): Step => {
    const { kind } = step;
    const mayPurge =
      kind === 'removeDisk' || kind === 'removeSnapshot' || kind === 'revertSnapshot';
    return mayPurge && random.stream(`purge ${index}`).chance(0.15)
      ? { ...step, purge: true }
      : step;
  });
  const added = steps.flatMap((step, index) =>
    hazardsAfter(random.stream(`step ${index}`), step, cluster, index),
  );
  return extended({ ...plan, scenario: { ...plan.scenario, steps } }, added);
}

/** Most removed VMs come back or are purged at once. This one stays for long enough to be copied and drained. */
function drawLongStay(random: SeededRandom, { scenario }: Plan): Step[] {
  const vms = scenario.vms.filter(({ storage }) => storage === 'object');
  if (vms.length === 0 || !random.chance(0.2)) return [];
  const request = { vm: random.pick(vms).name, via: null };
  const atMs = random.below(Math.floor(scenario.durationMs / 4));
  const backAtMs = atMs + 10_000 + random.below(Math.floor(scenario.durationMs / 2));
  const steps: Step[] = [
    { ...request, atMs, kind: 'powerOff' },
    { ...request, atMs: atMs + 2500, kind: 'removeVm', toBin: true },
    { ...request, atMs: backAtMs, kind: 'restoreRemoved' },
    { ...request, atMs: backAtMs + 2000, kind: 'powerOn' },
  ];
  return steps.filter((step) => step.atMs < scenario.durationMs);
}

function hazardsAfter(
  random: SeededRandom,
  step: Step,
  { hosts }: ScenarioCluster,
  index: number,
): Step[] {
  const later = (leastMs = 1) => ({
    atMs: step.atMs + leastMs + random.below(random.pick([300, 3000])),
    via: drawVia(random, hosts),
  });
  const maybe = (chance: number, ...steps: Step[]): Step[] => (random.chance(chance) ? steps : []);
  if (step.kind === 'createSnapshot') {
    const removal = { kind: 'removeDisk', vm: step.vm, disk: 'disk1' } as const;
    return maybe(0.3, { ...removal, ...later(1000) }, { ...removal, ...later(4000) });
  }
  if (step.kind === 'removeDisk') return maybe(0.5, { ...step, ...later() });
  if (step.kind === 'revertSnapshot') {
    const { vm, snapshot } = step;
    return [
      ...maybe(0.3, { ...step, ...later() }),
      ...maybe(0.4, { kind: 'removeSnapshot', vm, snapshot, ...later(1000) }),
    ];
  }
  if (step.kind !== 'removeVm' || !step.toBin) return [];
  const { vm } = step;
  const device = random.pick(hosts.filter(({ kind }) => kind === 'full').flatMap(devicesOf));
  const { atMs, via } = later(500);
  return [
    ...maybe(0.4, { ...step, ...later() }),
    ...maybe(0.5, { kind: 'copyRemoved', vm, to: `${vm}-back-${index}`, ...later(500) }),
    ...maybe(
      0.3,
      { atMs, kind: 'slowDisk', ...device, byMs: random.pick([80, 150]) },
      { atMs, kind: 'drainDevice', ...device, force: true, via },
    ),
  ];
}
