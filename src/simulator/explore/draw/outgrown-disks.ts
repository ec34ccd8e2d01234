// Draws thin disks that grow beyond their drives, so that repair gives them new layouts amid the other faults.

import { mebibyte } from '../../../scenario/defaults.ts';
import type { Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan, withCluster } from '../plan.ts';
import { drawTime, drawVia, some } from './choices.ts';
import { areServers } from './faults/devices.ts';
import { drawRefitFaultPoints } from './faults/fault-points.ts';

/** In a tenth of the plans of servers, the data drives are tiny and overcommitted. */
export function withOutgrownDisks(random: SeededRandom, plan: Plan): Plan {
  const { scenario } = plan;
  const vms = scenario.vms.filter(({ storage, policy }) => storage === 'object' && !policy.thick);
  if (!areServers(scenario.cluster.hosts) || vms.length === 0 || !random.chance(0.1)) return plan;
  const hosts = scenario.cluster.hosts.map((host) => {
    const own = random.stream(host.name);
    const devices = host.devices?.map((one) => ({
      ...one,
      diskBytes: own.pick([96, 96, 128]) * mebibyte,
    }));
    return { ...host, ...(devices && { devices }) };
  });
  const steps = some(random, [2, 3, 5], (own, index): Step[] => {
    // The first comes early, while the cluster is still healthy.
    const atMs = index === 0 ? own.below(2000) : drawTime(own, scenario, [300, 3000]);
    const to = { vm: own.pick(vms).name, disk: 'disk0', via: drawVia(own, hosts) };
    return [{ atMs, kind: 'resizeDisk', ...to, addBytes: own.pick([100, 128]) * mebibyte }];
  });
  const small = withCluster(plan, { hosts, overcommit: true });
  return extended(small, steps, drawRefitFaultPoints(random.stream('fault points'), steps));
}
