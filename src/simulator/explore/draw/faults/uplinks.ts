// Gives the VMs of some plans network cards, and cuts the uplinks and VLANs of their hosts: for a while, again and again,
// on all hosts one by one, or beyond the end of the other faults.

import type { GuestNetwork } from '../../../../model/network/guest-networks.ts';
import type { ScenarioVm, Step } from '../../../../scenario/scenario.ts';
import type { SeededRandom } from '../../../world/random.ts';
import { extended, type Plan, withScenario } from '../../plan.ts';
import { spans } from '../choices.ts';

const [plain, tagged, other] = [
  { bridge: 'br0', vlan: 0 },
  { bridge: 'br0', vlan: 20 },
  { bridge: 'br1', vlan: 0 },
] as const;

export function withUplinkFaults(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.25)) return plan;
  const vms = plan.scenario.vms.map((vm): ScenarioVm => {
    const networks = random.pick([[plain], [plain], [tagged], [tagged, other], [plain, other]]);
    return { ...vm, networks, ...(random.chance(0.1) && { whenNetworkFails: 'stay' }) };
  });
  const withCards = withScenario(plan, { vms });
  const faults = Array.from({ length: 1 + random.below(3) }, () => drawFault(random, withCards));
  return extended(withCards, faults.flat());
}

function drawFault(random: SeededRandom, { scenario }: Plan): Step[] {
  const hosts = scenario.cluster.hosts.filter(({ kind }) => kind === 'full').map((it) => it.name);
  const vm = random.pick(scenario.vms);
  const { bridge, vlan } = random.pick<GuestNetwork>(vm.networks ?? [plain]);
  const only = vlan !== 0 && random.chance(0.7) ? { vlan } : {};
  const outage = (host: string, atMs: number, forMs: number): Step[] => [
    { atMs, kind: 'cutUplink', host, bridge, ...only },
    { atMs: atMs + forMs, kind: 'repairUplink', host, bridge },
  ];
  const host = vm.on !== null && random.chance(0.7) ? vm.on : random.pick(hosts);
  const atMs = random.below(scenario.durationMs);
  const [leastMs, mostMs] = random.pick(spans);
  const forMs = leastMs + random.below(mostMs - leastMs);
  const kind = random.pick(['outage', 'outage', 'lasting', 'lasting', 'flapping', 'switch']);
  if (kind === 'switch') return hosts.flatMap((it) => outage(it, atMs + random.below(6000), forMs));
  if (kind === 'flapping')
    return [0, 1, 2, 3, 4].flatMap((index) => outage(host, atMs + 2 * index * forMs, forMs));
  return outage(host, atMs, kind === 'lasting' ? scenario.durationMs : forMs);
}
