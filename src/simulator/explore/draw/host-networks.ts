// Draws changes of the hosts' networks: a VLAN, a bond that works and one that cuts its host off. Faults, backups, drills and
// updates are put close to them, so that they meet a host in its turn.

import type { Scenario, Step } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { calmed, extended, type Plan } from '../plan.ts';
import { type Act, drawSpan, drawVia, lasting, some, timed } from './choices.ts';

/** A third of the plans with an update or a drill get changes, and few others. A larger cluster would cost several runs. */
export function withNetworkChanges(random: SeededRandom, plan: Plan): Plan {
  const { cluster, vms, steps } = plan.scenario;
  if (cluster.hosts.length > 5 || vms.some(({ storage }) => storage === 'shared')) return plan;
  const rivals = steps.filter(({ kind }) => kind === 'update' || kind === 'drillHost');
  if (!random.chance(rivals.length > 0 ? 0.3 : 0.07)) return plan;
  // A change is refused while a host is away. Plans with rivals are calm already.
  const calm = rivals.length > 0 ? plan : calmed(plan, random.pick([0.2, 0.4, 0.7, 0.9]));
  const changes = some(random, [1, 2, 3], (own, index) => {
    const nearMs = rivals.length > 0 ? own.pick(rivals).atMs - 3000 : 25_000 * index;
    const atMs = Math.max(0, nearMs + own.below(own.pick([3000, 6000])));
    return timed(atMs, drawChange(own, calm.scenario, 30 + index));
  });
  const company = some(random.stream('company'), [0, 1, 2, 4], (own): Step[] => {
    const atMs = own.pick(changes).atMs + own.below(own.pick([200, 3000, 10_000, 25_000]));
    return timed(atMs, drawCompany(own, calm.scenario));
  });
  return extended(calm, [...changes, ...company]);
}

/** The administrator may try twice, and may cancel. */
function drawChange(random: SeededRandom, { cluster }: Scenario, vlan: number): Act[] {
  const action = random.pick(['addVlan', 'bond', 'bond', 'wrongBond'] as const);
  const what = { kind: 'changeNetwork', action, ...(action === 'addVlan' && { vlan }) } as const;
  const ask = () => ({ ...what, via: drawVia(random, cluster.hosts) });
  const again: Act = [random.pick([0, 2000, 10_000]), { ...ask(), allowDowntime: true }];
  const cancel: Act = [
    drawSpan(random),
    { kind: 'changeNetwork', action: 'cancel', via: ask().via },
  ];
  return [
    [0, ask()],
    ...(random.chance(0.5) ? [again] : []),
    ...(random.chance(0.3) ? [cancel] : []),
  ];
}

export function drawCompany(random: SeededRandom, { cluster: { hosts }, vms }: Scenario): Act[] {
  const host = random.pick(hosts).name;
  const via = drawVia(random, hosts);
  const forMs = drawSpan(random, 60_000);
  const vm = random.pick(vms).name;
  return random.pick<Act[]>([
    lasting(forMs, { kind: 'crash', host }, { kind: 'boot', host }),
    lasting(forMs, { kind: 'stopDaemon', host }, { kind: 'startDaemon', host }),
    lasting(forMs, { kind: 'isolate', host, network: 'both' }, { kind: 'heal', network: 'both' }),
    [[0, { kind: 'restartDaemon', host }]],
    [[0, { kind: 'freeze', host, forMs }]],
    [[0, { kind: 'maintenance', host, on: random.chance(0.3), via }]],
    [[0, { kind: 'backup', vm, via }]],
    [[0, { kind: 'drillHost', host, via }]],
    [[0, { kind: 'update', action: 'begin', via }]],
  ]);
}
