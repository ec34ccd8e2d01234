// Draws a second failure that needs a partial replica: one replica's host is away, then the other's, and the first returns.

import type { Scenario, Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan, withCluster } from '../plan.ts';
import { type Act, shuffled, timed } from './choices.ts';
import { drawPartialFaultPoints } from './faults/fault-points.ts';

/** Half of the plans make partial replicas soon, so that any fault may meet one. Some of those get the second failure. */
export function withSecondFailure(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.5)) return plan;
  const { options } = plan.scenario.cluster;
  const partialDelay = random.pick([500, 2000]);
  const hasty = withCluster(plan, { options: { ...options, partialDelay } });
  const steps = random.chance(0.4) ? drawSteps(random.stream('steps'), plan.scenario) : [];
  if (steps.length === 0) return hasty;
  const points = drawPartialFaultPoints(random.stream('fault points'));
  return extended(calmed(hasty, random.pick([0, 0.6, 0.9])), steps, points);
}

function drawSteps(random: SeededRandom, { vms }: Scenario): Step[] {
  const mirrored = vms.filter(
    ({ storage, policy, components }) =>
      storage === 'object' && policy.failuresToTolerate === 1 && components != null,
  );
  if (mirrored.length === 0) return [];
  const [first, second] = shuffled(random, random.pick(mirrored).components?.slice(0, 2) ?? []);
  if (first === undefined || second === undefined) return [];
  const maintenance = (on: boolean) =>
    ({ kind: 'maintenance', host: first, on, via: null }) as const;
  const secondMs = 12_000 + random.below(6000);
  const backMs = secondMs + random.below(4000);
  const endMs = backMs + 8000 + random.below(6000);
  const planned: Act[] = [
    [0, maintenance(true)],
    [endMs, maintenance(false)],
  ];
  return timed(random.below(3000), [
    ...(random.chance(0.4) ? planned : []),
    [3000, { kind: 'crash', host: first }],
    [secondMs, { kind: 'crash', host: second }],
    [backMs, { kind: 'boot', host: first }],
    [endMs, { kind: 'boot', host: second }],
  ]);
}
