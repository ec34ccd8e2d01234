// Draws chains of snapshots: they are created, removed and reverted to, and some expire. Many requests begin shortly before a fault, are hit
// by a fault point at one of their steps, or race with another operation on their VM.

import type { Scenario, Step, StepKind } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { drawRivals, drawTime, drawVia, timed } from './choices.ts';
import { drawFaultPointsAtSnapshots } from './faults/fault-points.ts';

/** It only adds to a plan, and begins before the plan's first fault if it can: a snapshot needs a healthy cluster. */
export function withSnapshots(random: SeededRandom, plan: Plan): Plan {
  const { scenario } = plan;
  const able = scenario.vms.filter(({ storage }) => storage !== 'shared');
  if (!random.chance(0.5) || able.length === 0) return plan;
  const vms = new Set([random.pick(able).name, random.pick(able).name]);
  const own = [...vms]
    .flatMap((vm) => drawChain(random.stream(vm), scenario, vm))
    .filter(({ atMs }) => atMs < scenario.durationMs);
  const points = drawFaultPointsAtSnapshots(random.stream('fault points'), own);
  return extended(plan, withExpiries(random.stream('expiries'), scenario, own), points);
}

/** Some expiries are changed or cleared, at about the time at which they are over. */
function withExpiries(random: SeededRandom, scenario: Scenario, steps: Step[]): Step[] {
  if (!random.chance(0.3)) return steps;
  const time = (): number => random.pick([1000, 5000, 15_000, 30_000]);
  return steps.flatMap((step): Step[] => {
    if (step.kind !== 'createSnapshot' || !random.chance(0.6)) return [step];
    const { vm, snapshot } = step;
    const expires = time();
    const atMs = step.atMs + expires + random.below(10_000);
    if (atMs >= scenario.durationMs || !random.chance(0.4)) return [{ ...step, expires }];
    const via = drawVia(random, scenario.cluster.hosts);
    const change = random.chance(0.5) ? { expires: time() } : {};
    return [
      { ...step, expires },
      { atMs, kind: 'setSnapshot', vm, snapshot, via, ...change },
    ];
  });
}

function drawChain(random: SeededRandom, scenario: Scenario, vm: string): Step[] {
  const time = (): number => drawTime(random, scenario, [30, 1000]);
  const early = [0, 700, 1400].slice(0, 1 + random.below(3)).map((ms) => ms + random.below(200));
  const later = Array.from({ length: random.pick([4, 8, 16]) }, time).sort((a, b) => a - b);
  /** The snapshots that exist if every request succeeds. */
  let names: string[] = [];
  return [...early, ...later].flatMap((atMs, index): Step[] => {
    const via = drawVia(random, scenario.cluster.hosts);
    const isNew = index < early.length || names.length === 0 || random.chance(0.4);
    const snapshot = isNew ? `s${index}` : random.pick(names);
    let step: StepKind = { kind: 'createSnapshot', vm, snapshot, via };
    if (isNew) names.push(snapshot);
    else if (random.chance(0.55)) {
      step = { kind: 'removeSnapshot', vm, snapshot, via };
      if (random.chance(0.7)) names = names.filter((name) => name !== snapshot);
    } else step = { kind: 'revertSnapshot', vm, snapshot, via };
    const race = index >= early.length && random.chance(0.3);
    return [{ atMs, ...step }, ...(race ? drawRace(random, scenario, vm, atMs) : [])];
  });
}

function drawRace(random: SeededRandom, scenario: Scenario, vm: string, nearMs: number): Step[] {
  const via = drawVia(random, scenario.cluster.hosts);
  const atMs = Math.max(0, nearMs + random.pick([-1, 1]) * random.below(random.pick([50, 1500])));
  return timed(atMs, random.pick(drawRivals(random, vm, via)));
}
