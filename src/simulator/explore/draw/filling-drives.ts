// Draws data drives that are full for a while, so that balancing moves their replicas and stripes amid the other faults.
// Most drives of a server are empty, and a move needs a coordinator, a writer and replicas that reach each other. So the
// drives are those that got the replicas, and the first of them fills up before most other faults.

import type { ScenarioHost, ScenarioVm, Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { extended, type Plan } from '../plan.ts';
import { lasting, some, timed } from './choices.ts';
import { areServers } from './faults/devices.ts';
import { drawMoveFaultPoints } from './faults/fault-points.ts';

/** Adds these to most plans of servers with a short `repairDelay`, in which balancing plans every few seconds. */
export function withFillingDrives(random: SeededRandom, plan: Plan): Plan {
  const { cluster, durationMs, vms } = plan.scenario;
  const isQuick = cluster.options['repairDelay'] !== undefined;
  if (!isQuick || !areServers(cluster.hosts) || !random.chance(0.8)) return plan;
  const holding = vms.flatMap((vm) =>
    cluster.hosts.flatMap((host) =>
      drivesOf(vm, host).map((device) => ({ host: host.name, device })),
    ),
  );
  if (holding.length === 0) return plan;
  const steps = some(random, [1, 2, 3], (own, index): Step[] => {
    const on = own.pick(holding);
    const atMs = own.below(index === 0 ? 2000 : durationMs / 2);
    const forMs = 5000 + own.below(10_000);
    return timed(atMs, lasting(forMs, { kind: 'fillDisk', ...on }, { kind: 'freeDisk', ...on }));
  });
  const fills = steps.filter(({ kind }) => kind === 'fillDisk');
  return extended(plan, steps, drawMoveFaultPoints(random.stream('fault points'), fills));
}

/** The drives of the host that most likely have the VM's stripes: the largest of the class that placement tries first. */
function drivesOf(
  { components, policy }: ScenarioVm,
  { name, devices = [] }: ScenarioHost,
): string[] {
  if (!components?.slice(0, policy.failuresToTolerate + 1).includes(name)) return [];
  const preferred = devices.filter((one) => one.class === (policy.deviceClass ?? 'large'));
  return (preferred.length > 0 ? preferred : devices)
    .toSorted((a, b) => b.diskBytes - a.diskBytes)
    .slice(0, policy.stripes)
    .map((one) => one.name);
}
