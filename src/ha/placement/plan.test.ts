// Checks the planner against brute force on small random cases, and against known answers on large ones.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isLongRun } from '../../../test/support/effort.ts';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { HostSites, noSites } from '../../model/host-sites.ts';
import { type HostId, hostId, vmId } from '../../model/ids.ts';
import { separateLabels } from '../../model/vm/vm.ts';
import type { Demand as PlainDemand } from './bundles.ts';
import { compareHosts, jointSize, type Target } from './placement.ts';
import { Plan } from './plan.ts';
import { type PlacementRules, RuleCheck, type RuledVm } from './rule-check.ts';

type Demand = PlainDemand & Omit<PlacementRules, 'affinity'>;

function target(index: number, freeMemoryBytes: number, more: Partial<Target> = {}): Target {
  const idle = { cpus: 8, usedCpus: 0, memoryBytes: 1000, running: [], reachableHosts: 3 };
  return { host: hostId(`h${index}`), freeMemoryBytes, ...idle, ...more };
}

function demand(
  index: number,
  memoryBytes: number,
  on: readonly Target[],
  more: Partial<Demand> = {},
): Demand {
  const noRules = { prefer: null, failedHosts: [], affinity: undefined };
  const hosts = on.map(({ host }) => host);
  return { vm: vmId(`v${index}`), cpus: 1, memoryBytes, hosts, dataHosts: [], ...noRules, ...more };
}

function hostsOf(
  demands: readonly Demand[],
  targets: readonly Target[],
  others: readonly RuledVm[] = [],
  sites: HostSites = noSites,
): (HostId | null)[] {
  const missing = demands.map((vm) => ({ ...vm, name: vm.vm, hosts: [] }) as RuledVm);
  const plan = new Plan(demands, targets, new RuleCheck([...others, ...missing], sites));
  return demands.map(({ vm }) => plan.hostOf(vm));
}

type Assignment = ReadonlyMap<Demand, HostId>;

/** The target with the VMs that are assigned to it. */
function after(assignment: Assignment, host: Target): Target {
  const here = [...assignment.keys()].filter((vm) => assignment.get(vm) === host.host);
  const bytes = (isHuge: boolean) =>
    here.reduce((sum, vm) => sum + (Boolean(vm.hugepages) === isHuge ? vm.memoryBytes : 0), 0);
  return {
    ...host,
    freeMemoryBytes: host.freeMemoryBytes - bytes(false),
    freeHugeBytes: (host.freeHugeBytes ?? 0) - bytes(true),
    usedCpus: here.reduce((used, vm) => used + vm.cpus, host.usedCpus),
  };
}

/** Lists every way to place the VMs, and filters that list by the definition of a plan. */
function bruteForce(
  demands: readonly Demand[],
  targets: readonly Target[],
  others: readonly RuledVm[],
): (HostId | null)[] {
  type Vm = Demand | RuledVm;
  const all: Vm[] = [...demands, ...others];
  const groupOf = (vm: Vm) =>
    all.filter((it) => it === vm || (it.together && it.together === vm.together));
  const labelsOf = (vm: Vm) => [...new Set(groupOf(vm).flatMap(separateLabels))];
  const requires = (vm: Vm, label: string) =>
    groupOf(vm).some((it) => it.separateRequired && separateLabels(it).includes(label));
  const shared = (a: Vm, b: Vm) =>
    groupOf(a).includes(b) ? [] : labelsOf(a).filter((label) => labelsOf(b).includes(label));
  const on = (way: Assignment, host: HostId): Vm[] => [
    ...others.filter(({ hosts }) => hosts.includes(host)),
    ...demands.filter((vm) => way.get(vm) === host),
  ];
  const anchorsOf = (vm: Vm) =>
    others.filter((it) => groupOf(vm).includes(it)).flatMap(({ hosts }) => hosts.slice(-1));
  const mayJoin = (vm: Demand, way: Assignment, host: HostId) =>
    vm.hosts.includes(host) &&
    (anchorsOf(vm).length === 0 || anchorsOf(vm).includes(host)) &&
    groupOf(vm).every(
      (it) => it === vm || !it.affinity?.required || it.affinity.hosts.includes(host),
    ) &&
    on(way, host).every((it) => !shared(vm, it).some((l) => requires(vm, l) || requires(it, l)));
  const put = (way: Assignment, vms: readonly Demand[], host: HostId) =>
    new Map([...way, ...vms.map((vm) => [vm, host] as const)]);

  // What is placed as one: a whole group, unless a member runs already.
  const sets = demands
    .map((vm) =>
      anchorsOf(vm).length > 0 ? [vm] : demands.filter((it) => groupOf(vm).includes(it)),
    )
    .filter((vms, index) => vms[0] === demands[index]) as [Demand, ...Demand[]][];
  let ways: Assignment[] = [new Map()];
  for (const vms of sets) {
    const withVms = ways.flatMap((way) =>
      targets
        .map((it) => after(put(way, vms, it.host), it))
        .filter((it) => it.freeMemoryBytes >= 0 && it.freeHugeBytes >= 0)
        .filter(({ host }) => vms.every((vm) => mayJoin(vm, way, host)))
        .map(({ host }) => put(way, vms, host)),
    );
    if (withVms.length > 0) ways = withVms;
  }
  const admitted = sets.filter(([vm]) => ways[0]?.has(vm));
  const isFree = (vm: Demand) => anchorsOf(vm).length === 0;
  const affinityOf = (vm: Demand) =>
    (isFree(vm) ? groupOf(vm).find((it) => it.affinity) : vm)?.affinity;
  const wantsHosts = admitted.filter((vms) =>
    vms.some((vm) => affinityOf(vm) || vm.prefer || vm.failedHosts.length > 0),
  );
  const avoidsVms = admitted.filter(([vm]) => isFree(vm) && labelsOf(vm).length > 0);
  let chosen: Assignment = new Map();
  for (const vms of new Set([...wantsHosts, ...avoidsVms, ...admitted])) {
    const [vm] = vms;
    const counted = (host: HostId) =>
      on(chosen, host).filter(
        (it) => isFree(vm) && (!chosen.has(it as Demand) || isFree(it as Demand)),
      );
    const preferences = {
      ...jointSize(vms, targets),
      prefer: vms.find((it) => it.prefer)?.prefer ?? null,
      failedHosts: [...new Set(vms.flatMap((it) => it.failedHosts))],
      dataHosts: vms.flatMap((it) => it.dataHosts),
      affinity: affinityOf(vm),
      antiAffinityCounts: new Map(
        targets.map(({ host }) => [host, counted(host).flatMap((it) => shared(vm, it)).length]),
      ),
    };
    const [best] = targets
      .filter(({ host }) => ways.some((way) => way.get(vm) === host))
      .map((host) => after(chosen, host))
      .sort((a, b) => compareHosts(a, b, preferences));
    chosen = put(chosen, vms, (best as Target).host);
    ways = ways.filter((way) => way.get(vm) === best?.host);
  }
  return demands.map((vm) => chosen.get(vm) ?? null);
}

function randomCase(random: SeededRandom) {
  const targets = Array.from({ length: 1 + random.below(4) }, (_, index) =>
    target(index, random.below(16), { memoryBytes: 16, usedCpus: random.below(12) }),
  );
  const some = (chance: number) =>
    targets.map(({ host }) => host).filter(() => random.chance(chance));
  const hardShare = random.pick([0, 0.5]);
  const rules = (): Omit<PlacementRules, 'affinity'> => ({
    ...random.pick([{}, {}, { separate: 'a' }, { separate: 'b' }, { separate: ['a', 'b'] }]),
    ...(random.chance(hardShare) ? { separateRequired: true } : {}),
    ...(random.chance(hardShare) ? { together: random.pick(['g', 'h']) } : {}),
  });
  const ranked = () => ({
    hosts: some(0.5),
    ranks: Object.fromEntries(some(0.5).map((it) => [it, random.below(3)])),
  });
  const demands = Array.from({ length: 3 + random.below(4) }, (_, index) => {
    const own = rules();
    return demand(index, 1 + random.below(8), targets, {
      cpus: 1 + random.below(4),
      hosts: some(random.pick([1, 1, 0.6])),
      dataHosts: some(0.4),
      failedHosts: some(0.05),
      prefer: some(0.05)[0] ?? null,
      affinity: own.together === undefined && random.chance(0.2) ? ranked() : undefined,
      ...own,
    });
  });
  // They run, migrate or are off. Only the first has an affinity, so that no group has two.
  const others = Array.from({ length: random.below(3) }, (_, index): RuledVm => {
    const affinity = { hosts: some(0.7), required: random.chance(0.5) };
    const name = `other${index}`;
    return {
      vm: vmId(name),
      name,
      hosts: some(0.25).slice(0, 2),
      ...rules(),
      ...(index === 0 ? { affinity } : {}),
    };
  });
  return { targets, demands, others };
}

/** The part of the random cases that is tried. */
const share = isLongRun ? 1 : 0.2;

test('property: up to 6 VMs on up to 4 hosts are placed as brute force places them', async () => {
  const seen = { allPlaced: 0, someLeft: 0, leftByRules: 0 };
  await fc.assert(
    fc.property(fc.integer(), (seed) => {
      const { targets, demands, others } = randomCase(new SeededRandom(seed));
      const hosts = hostsOf(demands, targets, others);
      expect(hosts).toEqual(bruteForce(demands, targets, others));
      seen[hosts.includes(null) ? 'someLeft' : 'allPlaced'] += 1;
      const withoutRules = new Plan(demands, targets, new RuleCheck([]));
      if (hosts.includes(null) && demands.every(({ vm }) => withoutRules.hostOf(vm)))
        seen.leftByRules += 1;
    }),
    { numRuns: 2000 * share },
  );
  expect(Math.min(seen.allPlaced, seen.someLeft)).toBeGreaterThan(200 * share);
  expect(seen.leftByRules).toBeGreaterThan(50 * share);
});

test('property: rivals by site get different sites, and a VM waits only if no arrangement has a place for it', () => {
  let leftBySite = 0;
  for (let seed = 0; seed < 500 * share; seed++) {
    const random = new SeededRandom(seed);
    const targets = Array.from({ length: 4 }, (_, index) => target(index, random.below(16)));
    const site = () => random.pick(['east', 'east', 'west', null]);
    const sites = new HostSites(
      targets.map(({ host }) => ({ name: host, kind: 'full', site: site() })),
    );
    const demands = Array.from({ length: 5 }, (_, index) =>
      demand(index, 1 + random.below(8), targets, {
        separate: random.pick(['a', 'b']),
        separateRequired: random.chance(0.5),
        separateBy: random.chance(0.4) ? 'site' : 'host',
      }),
    );
    const placeOf = ({ separate }: Demand, host: HostId) =>
      (demands.some((it) => it.separate === separate && it.separateBy === 'site') &&
        sites.siteOf(host)) ||
      host;
    const isValid = (way: Assignment) =>
      targets.every((host) => after(way, host).freeMemoryBytes >= 0) &&
      [...way].every(([a, hostA]) =>
        [...way].every(
          ([b, hostB]) =>
            a === b ||
            !a.separateRequired ||
            a.separate !== b.separate ||
            placeOf(a, hostA) !== placeOf(b, hostB),
        ),
      );
    let ways: Assignment[] = [new Map()];
    for (const vm of demands) {
      const more = ways.flatMap((way) => vm.hosts.map((host) => new Map(way).set(vm, host)));
      if (more.some(isValid)) ways = more.filter(isValid);
    }
    const hosts = hostsOf(demands, targets, [], sites);
    const placed = demands.flatMap((vm, at) => (hosts[at] ? [[vm, hosts[at]] as const] : []));
    expect(isValid(new Map(placed)), `seed ${seed}`).toBe(true);
    expect(
      placed.map(([vm]) => vm),
      `seed ${seed}`,
    ).toEqual([...(ways[0]?.keys() ?? [])]);
    if (placed.length < hostsOf(demands, targets).filter(Boolean).length) leftBySite += 1;
  }
  expect(leftBySite).toBeGreaterThan(30 * share);
});

test('property: the same holds if some VMs need huge pages', async () => {
  const seen = { placed: 0, left: 0 };
  await fc.assert(
    fc.property(fc.integer(), (seed) => {
      const random = new SeededRandom(seed);
      const plain = randomCase(random);
      const targets = plain.targets.map((it) => ({ ...it, freeHugeBytes: random.below(14) }));
      const demands = plain.demands.map((it) => ({ ...it, hugepages: random.chance(0.6) }));
      const hosts = hostsOf(demands, targets, plain.others);
      expect(hosts).toEqual(bruteForce(demands, targets, plain.others));
      for (const [index, { hugepages }] of demands.entries())
        if (hugepages) seen[hosts[index] === null ? 'left' : 'placed'] += 1;
    }),
    { numRuns: 1000 * share },
  );
  expect(Math.min(seen.placed, seen.left)).toBeGreaterThan(200 * share);
});

test('it finds a packing that best fit decreasing misses', () => {
  const targets = [target(1, 10), target(2, 10)];
  const demands = [5, 4, 4, 3, 2, 2].map((size, index) => demand(index, size, targets));
  expect(hostsOf(demands, targets)).toEqual(['h1', 'h2', 'h2', 'h1', 'h1', 'h2']);
});

test('a VM without rules leaves a host to a later VM that prefers it', () => {
  const targets = [target(1, 10), target(2, 10)];
  const first = demand(1, 8, targets, { dataHosts: [hostId('h1')] });
  const second = demand(2, 4, targets, { affinity: { hosts: ['h1'] } });
  expect(hostsOf([first, second], targets)).toEqual(['h2', 'h1']);
});

test('a host with a little more free memory loses to one with idle CPUs', () => {
  const targets = [target(1, 600, { usedCpus: 16 }), target(2, 500, { usedCpus: 2 })];
  expect(hostsOf([demand(1, 10, targets)], targets)).toEqual(['h2']);
});

test.each([
  { percent: 50, isAllPlaced: true },
  { percent: 98, isAllPlaced: true },
  { percent: 130, isAllPlaced: false },
])('500 VMs that need $percent% of the memory of 64 hosts', ({ percent, isAllPlaced }) => {
  const random = new SeededRandom(percent);
  const sizes = Array.from({ length: 500 }, () => 10 + random.below(150)).sort((a, b) => b - a);
  const perHost = Math.ceil(sizes.reduce((sum, size) => sum + size) / 64 / (percent / 100));
  const targets = Array.from({ length: 64 }, (_, index) =>
    target(index, perHost, { memoryBytes: perHost }),
  );
  const demands = sizes.map((size, index) =>
    demand(index, size, targets, {
      dataHosts: [random.pick(targets).host],
      ...(index % 10 === 0 ? { separate: 'apart' } : {}),
    }),
  );
  const hosts = hostsOf(demands, targets);
  const assignment = new Map(demands.map((vm, index) => [vm, hosts[index] as HostId]));
  const spare = targets.map((host) => after(assignment, host).freeMemoryBytes);
  const left = sizes.filter((_, index) => hosts[index] === null);
  expect(left.length === 0).toBe(isAllPlaced);
  expect(Math.min(...spare)).toBeGreaterThanOrEqual(0);
  expect(Math.min(...left)).toBeGreaterThan(Math.max(...spare));
  const group = hosts.filter((host, index) => host !== null && index % 10 === 0);
  if (isAllPlaced) expect(new Set(group).size).toBe(50);
});

test('of 1,000 VMs with hard rules, only the rivals that outnumber the 64 hosts get none', () => {
  const targets = Array.from({ length: 64 }, (_, index) => target(index, 80));
  const demands = Array.from({ length: 1000 }, (_, index) => {
    const pair = { separate: `pair${index >> 1}`, separateRequired: index % 2 === 0 };
    const rules = index < 600 ? { together: `g${index >> 2}` } : pair;
    const crowd = { separate: 'crowd', separateRequired: true };
    return demand(index, 1 + (index % 8), targets, index < 100 ? crowd : rules);
  });
  const hosts = hostsOf(demands, targets);
  expect(hosts.filter((host) => host === null)).toHaveLength(100 - 64);
  expect(new Set(hosts.slice(0, 64)).size).toBe(64);
  expect(hosts.slice(100, 600).every((host, index) => host === hosts[100 + (index & ~3)])).toBe(
    true,
  );
  expect(hosts.slice(600).some((host, index) => host === hosts[600 + (index ^ 1)])).toBe(false);
});
