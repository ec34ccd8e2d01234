// Checks the planner against brute force on small random cases, and against known answers on large ones.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { type HostId, hostId, vmId } from '../../model/ids.ts';
import { compareHosts, type Target } from './placement.ts';
import { type Demand, Plan } from './plan.ts';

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
  const noRules = { prefer: null, failedHosts: [], affinity: undefined, group: undefined };
  const hosts = on.map(({ host }) => host);
  return { vm: vmId(`v${index}`), cpus: 1, memoryBytes, hosts, dataHosts: [], ...noRules, ...more };
}

function hostsOf(demands: readonly Demand[], targets: readonly Target[]): (HostId | null)[] {
  const plan = new Plan(demands, targets, new Map());
  return demands.map(({ vm }) => plan.hostOf(vm));
}

type Assignment = ReadonlyMap<Demand, HostId>;

/** The target with the VMs that are assigned to it. */
function after(assignment: Assignment, host: Target): Target {
  const here = [...assignment.keys()].filter((vm) => assignment.get(vm) === host.host);
  return {
    ...host,
    freeMemoryBytes: here.reduce((free, vm) => free - vm.memoryBytes, host.freeMemoryBytes),
    usedCpus: here.reduce((used, vm) => used + vm.cpus, host.usedCpus),
  };
}

/** Lists every way to place the VMs, and filters that list by the definition of a plan. */
function bruteForce(demands: readonly Demand[], targets: readonly Target[]): (HostId | null)[] {
  let ways: Assignment[] = [new Map()];
  for (const vm of demands) {
    const withVm = ways.flatMap((way) =>
      targets
        .filter(
          (it) => vm.hosts.includes(it.host) && after(way, it).freeMemoryBytes >= vm.memoryBytes,
        )
        .map(({ host }) => new Map(way).set(vm, host)),
    );
    if (withVm.length > 0) ways = withVm;
  }
  const admitted = demands.filter((vm) => ways[0]?.has(vm));
  const wantsHosts = admitted.filter((vm) => vm.affinity || vm.prefer || vm.failedHosts.length > 0);
  const chosen = new Map<Demand, HostId>();
  for (const vm of new Set([...wantsHosts, ...admitted.filter((it) => it.group), ...admitted])) {
    const antiAffinityCounts = new Map<HostId, number>();
    for (const [{ group }, host] of chosen) {
      if (group && group === vm.group)
        antiAffinityCounts.set(host, (antiAffinityCounts.get(host) ?? 0) + 1);
    }
    const [best] = targets
      .filter(({ host }) => ways.some((way) => way.get(vm) === host))
      .map((host) => after(chosen, host))
      .sort((a, b) => compareHosts(a, b, { ...vm, antiAffinityCounts }));
    chosen.set(vm, (best as Target).host);
    ways = ways.filter((way) => way.get(vm) === best?.host);
  }
  return demands.map((vm) => chosen.get(vm) ?? null);
}

test('property: up to 6 VMs on up to 4 hosts are placed as brute force places them', () => {
  const seen = { allPlaced: 0, someLeft: 0 };
  fc.assert(
    fc.property(fc.integer(), (seed) => {
      const random = new SeededRandom(seed);
      const targets = Array.from({ length: 1 + random.below(4) }, (_, index) =>
        target(index, random.below(16), { memoryBytes: 16, usedCpus: random.below(12) }),
      );
      const some = (chance: number) =>
        targets.map(({ host }) => host).filter(() => random.chance(chance));
      const demands = Array.from({ length: 3 + random.below(4) }, (_, index) =>
        demand(index, 1 + random.below(8), targets, {
          cpus: 1 + random.below(4),
          hosts: some(random.pick([1, 1, 0.6])),
          dataHosts: some(0.4),
          failedHosts: some(0.05),
          prefer: some(0.05)[0] ?? null,
          affinity: random.chance(0.2) ? { hosts: some(0.5) } : undefined,
          group: random.pick([undefined, undefined, 'a', 'b']),
        }),
      );
      const hosts = hostsOf(demands, targets);
      expect(hosts).toEqual(bruteForce(demands, targets));
      seen[hosts.includes(null) ? 'someLeft' : 'allPlaced'] += 1;
    }),
    { numRuns: 2000 },
  );
  expect(Math.min(seen.allPlaced, seen.someLeft)).toBeGreaterThan(200);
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
      group: index % 10 === 0 ? 'apart' : undefined,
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
