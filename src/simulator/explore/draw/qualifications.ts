// Draws a qualification: a harmless one beside the VMs, or with all VMs off a disruptive one or a power test. Faults and
// rival tasks are put close to it.

import type { Scenario } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan } from '../plan.ts';
import { type Act, some, timed } from './choices.ts';
import { drawCompany } from './host-networks.ts';

/** By then the VMs are off. */
const beginMs = 2000;

/** Plans with guest networks get none: their faults of uplinks are given, and real probes would contradict them. */
export function withQualification(random: SeededRandom, plan: Plan): Plan {
  const { cluster, vms } = plan.scenario;
  const fits =
    cluster.hosts.length <= 5 && vms.every((vm) => vm.storage !== 'shared' && !vm.networks);
  if (!fits || !random.chance(0.028)) return plan;
  const calm = calmed(plan, random.pick([0.1, 0.3, 0.6]));
  const company = some(random.stream('company'), [0, 1, 2, 4], (own) =>
    timed(beginMs + own.below(own.pick([3000, 15_000, 30_000])), drawCompany(own, calm.scenario)),
  );
  return extended(calm, [...timed(0, drawRun(random, calm.scenario)), ...company]);
}

function drawRun(random: SeededRandom, { cluster, vms }: Scenario): Act[] {
  const action = random.pick(['harmless', 'harmless', 'disruptive', 'power', 'power'] as const);
  const via = random.pick(cluster.hosts).name;
  const others = cluster.hosts.filter(({ name }) => name !== via);
  const cancelAt = (atMs: number): Act => [atMs, { kind: 'qualify', action: 'cancel', via }];
  const cancel = random.chance(0.3) ? [cancelAt(beginMs + random.below(30_000))] : [];
  if (action === 'harmless' || others.length === 0)
    return [[beginMs, { kind: 'qualify', action: 'harmless', via }], ...cancel];
  const backMs = random.pick([10_000, 25_000, 38_000]);
  const rest = vms.flatMap(({ name: vm }): Act[] => [
    [0, { kind: 'powerOff', vm, via }],
    [backMs, { kind: 'powerOn', vm, via: null }],
  ]);
  // One drill is enough: all of them would cost several runs.
  if (action === 'disruptive')
    return [
      ...rest,
      [beginMs, { kind: 'qualify', action, via }],
      cancelAt(15_000 + random.below(20_000)),
    ];
  const host = random.pick(others).name;
  const cutMs = beginMs + random.below(1500);
  return [
    ...rest,
    [beginMs, { kind: 'qualify', action, of: host, via }],
    [cutMs, { kind: 'crash', host }],
    [cutMs + random.below(8000), { kind: 'boot', host }],
    // The budget may have refused the crash, and the writes are dear.
    cancelAt(cutMs + 15_000),
  ];
}
