// Draws planned restarts of daemons. The longer lease matters only if the daemon is then absent, and is most at risk when
// its voters restart or are replaced. So a preparation is followed by an absence of its own, or is put shortly before
// one of the plan's other faults.

import type { Scenario, Step, StepKind } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { some } from './choices.ts';

/** Returns the plan with planned restarts added, in a quarter of the seeds. */
export function withPlannedRestarts(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.25)) return plan;
  const draw = (own: SeededRandom) => drawRestart(own, plan.scenario);
  return extended(plan, some(random, [1, 2, 4], draw, 'restart '));
}

function drawRestart(random: SeededRandom, { cluster, vms, steps, durationMs }: Scenario): Step[] {
  const hosts = cluster.hosts.map(({ name }) => name);
  const host = (random.chance(0.7) ? random.pick(vms).on : null) ?? random.pick(hosts);
  const forMs = random.pick([2000, 8000, 15_000, 30_000]);
  const isBeforeFault = steps.length > 0 && random.chance(0.5);
  const atMs = isBeforeFault
    ? Math.max(0, random.pick(steps).atMs - random.below(3000))
    : random.below(durationMs);
  const drawn: Step[] = [{ atMs, kind: 'prepareRestart', host, forMs }];
  const add = (afterMs: number, step: StepKind) => drawn.push({ atMs: atMs + afterMs, ...step });

  let goneMs = random.pick([100, 300, 1000]) + random.below(200);
  if (random.chance(0.3)) {
    // The second daemon inherits the long deadline, and has time to change voters.
    add(goneMs, { kind: 'restartDaemon', host });
    goneMs += random.below(forMs);
  }
  const awayMs = random.below(2 * forMs) + 1;
  switch (random.pick(['stop', 'stop', 'stop', 'freeze', 'crash', 'none'])) {
    case 'stop':
      add(goneMs, { kind: 'stopDaemon', host });
      add(goneMs + awayMs, { kind: 'startDaemon', host });
      break;
    case 'freeze':
      add(goneMs, { kind: 'freeze', host, forMs: awayMs });
      break;
    case 'crash':
      add(goneMs, { kind: 'crash', host });
      add(goneMs + awayMs, { kind: 'boot', host });
      break;
  }
  for (const other of random.chance(0.4) ? hosts : []) {
    if (other !== host) add(random.below(forMs), { kind: 'restartDaemon', host: other });
  }
  return drawn;
}
