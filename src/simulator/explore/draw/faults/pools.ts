// Draws pools of PCI and USB devices, VMs that ask for them, and devices that are pulled out.

import { busOfKind, type PoolKind, poolKinds } from '../../../../scenario/cluster.ts';
import type { ScenarioHost, ScenarioVm, Step } from '../../../../scenario/scenario.ts';
import type { SeededRandom } from '../../../world/random.ts';
import { extended, type Plan, withCluster, withScenario } from '../../plan.ts';
import { drawSpan, drawTime, some } from '../choices.ts';

/** Each pool is named after its kind. */
export function withPools(random: SeededRandom, plan: Plan): Plan {
  if (!random.chance(0.15)) return plan;
  const { scenario } = plan;
  const kinds = [...new Set([random.pick(poolKinds), random.pick(poolKinds)])];
  const vms = scenario.vms.map((vm) => withRequests(random.stream(vm.name), vm, kinds));
  const spares = random.pick([[0, 0, 1], [0, 1, 2], [1], [2, 4]]);
  const hosts = scenario.cluster.hosts.map((host): ScenarioHost => {
    const counts = kinds
      .map((kind) => [kind, neededOn(host, vms, kind) + random.pick(spares)] as const)
      .filter(([, count]) => count > 0);
    const hasNone = host.kind === 'witness' || counts.length === 0;
    return hasNone ? host : { ...host, poolDevices: Object.fromEntries(counts) };
  });
  const places = hosts.flatMap(({ name: host, poolDevices = {} }) =>
    Object.keys(poolDevices).map((pool) => ({ host, pool })),
  );
  const pulls = some(random, places.length === 0 ? [0] : [0, 1, 3], (own): Step[] => {
    const [atMs, place] = [drawTime(own, scenario, [200, 3000]), own.pick(places)];
    return [
      { atMs, kind: 'pullPoolDevice', ...place },
      { atMs: atMs + drawSpan(own), kind: 'plugPoolDevice', ...place },
    ];
  });
  const pools = Object.fromEntries(kinds.map((kind) => [kind, kind]));
  return extended(withCluster(withScenario(plan, { vms }), { hosts, pools }), pulls);
}

function withRequests(random: SeededRandom, vm: ScenarioVm, kinds: PoolKind[]): ScenarioVm {
  const length = vm.on === null ? 0 : random.pick([0, 1, 1, 1, 2]);
  return Array.from({ length }).reduce((sofar: ScenarioVm) => {
    const kind = random.pick(kinds);
    const request = random.chance(0.25) ? `${kind}:optional` : kind;
    return { ...sofar, [busOfKind(kind)]: [...(sofar[busOfKind(kind)] ?? []), request] };
  }, vm);
}

/** A VM that has required and optional requests may start first, so its optional ones count too. */
function neededOn({ name }: ScenarioHost, vms: readonly ScenarioVm[], kind: PoolKind): number {
  const requests = vms
    .filter(({ on }) => on === name)
    .map(({ pci = [], usb = [] }) => [...pci, ...usb])
    .filter((all) => all.some((one) => !one.endsWith(':optional')));
  return requests.flat().filter((one) => one.startsWith(kind)).length;
}
