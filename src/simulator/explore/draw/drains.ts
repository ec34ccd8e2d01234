// Draws drains of devices as steps of a plan. Some are cancelled while replicas move, some end with the removal of the
// device, and the others last until the end of the run.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { devicesOf, drawTime, drawVia } from './choices.ts';
import { areServers } from './faults/devices.ts';

/** Adds these to many of the plans that have data devices, and to a few others. */
export function withDrains(random: SeededRandom, plan: Plan): Plan {
  const { scenario } = plan;
  const { hosts } = scenario.cluster;
  const pooled = hosts.filter(({ devices }) => devices !== undefined);
  const share = areServers(hosts) ? 0.3 : 0.5;
  if (!random.chance(pooled.length > 0 ? share : 0.1)) return plan;
  const full = pooled.length > 0 ? pooled : hosts.filter(({ kind }) => kind === 'full');
  const steps: Step[] = [];
  for (let index = random.pick([1, 2, 4]); index > 0; index--) {
    const own = random.stream(String(index));
    const devices = devicesOf(own.pick(full));
    const on = own.pick(devices);
    // Early, the cluster is still healthy.
    const atMs = own.chance(0.5) ? own.below(3000) : drawTime(own, scenario, [300, 2000]);
    const force = own.chance(0.5) ? ({ force: true } as const) : {};
    steps.push({ atMs, kind: 'drainDevice', ...on, ...force, via: drawVia(own, hosts) });
    const then = { atMs: atMs + own.below(own.pick([2000, 20_000])), via: drawVia(own, hosts) };
    // The host keeps a device of the class, so that every policy can be met at the end.
    if (on.device !== undefined && on !== devices[1]) {
      steps.push({ ...then, kind: 'removeDevice', host: on.host, device: on.device });
    } else if (own.chance(0.6)) steps.push({ ...then, kind: 'drainDevice', ...on, cancel: true });
  }
  return extended(plan, steps);
}
