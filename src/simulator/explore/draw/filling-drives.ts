// Draws data drives that are full for a while, so that balancing moves their replicas amid the other faults.

import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { areServers } from './faults/devices.ts';

/** Adds these to half of the plans of servers with a short `repairDelay`, in which balancing plans every few seconds. */
export function withFillingDrives(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs } = plan.scenario;
  const isQuick = cluster.options['repairDelay'] !== undefined;
  if (!isQuick || !areServers(cluster.hosts) || !random.chance(0.5)) return plan;
  const steps = cluster.hosts.flatMap(({ name: host, devices = [] }) => {
    const own = random.stream(host);
    const atMs = own.below(durationMs / 2);
    const freedAtMs = atMs + 4000 + own.below(10_000);
    // One drive keeps its space.
    const spared = own.below(devices.length);
    const filled = own.chance(0.6) ? devices.filter((_, index) => index !== spared) : [];
    return filled.flatMap(({ name: device }): Step[] => [
      { atMs, kind: 'fillDisk', host, device },
      { atMs: freedAtMs, kind: 'freeDisk', host, device },
    ]);
  });
  return extended(plan, steps);
}
