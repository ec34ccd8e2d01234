// The shortcuts of the tolerance against planning every failure, and the balancer on made-up loads.

import { describe, expect, test } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { type HostId, hostId, vmId } from '../../model/ids.ts';
import { inSlices, type Work } from '../../ports/slices.ts';
import type { HostLoad } from '../../schema/cluster/capacity.ts';
import { targetOf } from '../placement/placement.ts';
import { type BalanceInput, planBalance } from './balance.ts';
import { FailureModel } from './failure-model.ts';
import { provesFit } from './fit-proof.ts';
import { relocated, type Snapshot, type SnapshotVm } from './snapshot.ts';
import { combinations, toleranceOf } from './tolerance.ts';

const h = (index: number): HostId => hostId(`h${index}`);

function run<Result>(work: Work<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Its storage survives three failures. */
function vm(
  name: string,
  on: number,
  memoryBytes: number,
  more: Partial<SnapshotVm> = {},
): SnapshotVm {
  const quorums = [
    { disk: null, of: 'voters', hosts: [1, 2, 3, 4, 5, 6, 7].map(h), spare: 3 },
  ] as const;
  return {
    vm: vmId(name),
    name,
    host: h(on),
    cpus: 4,
    memoryBytes,
    used: { bytes: memoryBytes, hugeBytes: 0 },
    priority: 'medium',
    isProtected: true,
    dataHosts: [],
    quorums,
    ...more,
  };
}

/** Hosts with 8 CPUs and 100 bytes. */
function cluster(hosts: number, vms: readonly SnapshotVm[]): Snapshot {
  const targets = Array.from({ length: hosts }, (_, index) => {
    const running = vms.filter(({ host }) => host === h(index + 1));
    return targetOf(h(index + 1), { cpus: 8, memoryBytes: 100 }, running, undefined, hosts);
  });
  return { targets, vms };
}

function randomCluster(random: SeededRandom): Snapshot {
  const hosts = 4 + random.below(3);
  const someHost = (): number => 1 + random.below(hosts);
  const vms = Array.from({ length: 3 + random.below(10) }, (_, index) => {
    const on = someHost();
    const rules = random.pick<Partial<SnapshotVm>>([
      ...Array<object>(8).fill({}),
      { separate: 'a', separateRequired: true },
      { separate: ['a', 'b'] },
      { together: random.chance(0.8) ? `on${on}` : 'split' },
      { affinity: { hosts: [h(on), h(someHost()), h(someHost())], required: true } },
    ]);
    return vm(`v${index}`, on, 5 + random.below(35), { dataHosts: [h(someHost())], ...rules });
  });
  return cluster(hosts, vms);
}

test('a computation is interrupted when its slice is used up', async () => {
  const steps: string[] = [];
  let nowMs = 0;
  const defer = (callback: () => void): void => {
    steps.push('other work');
    callback();
  };
  function* work(): Work<number> {
    for (; nowMs < 3; yield) steps.push(`step ${++nowMs}`);
    return nowMs;
  }
  expect(await inSlices({ now: () => nowMs, defer }, work())).toBe(3);
  expect(steps).toEqual(['step 1', 'step 2', 'other work', 'step 3']);
});

describe('tolerance', () => {
  test('property: it equals what planning every failure finds, with or without a proof', () => {
    const seen = new Set<string>();
    for (let seed = 1; seed <= 150; seed += 1) {
      const model = run(FailureModel.of(randomCluster(new SeededRandom(seed))));
      const survives = (count: number): boolean =>
        [...combinations(model.hosts, count)].every(
          (it) => run(model.outcome(it)).lost.length === 0,
        );
      let expected = 0;
      while (expected < 3 && survives(expected + 1)) expected += 1;
      expect(run(toleranceOf(model)), `seed ${seed}`).toMatchObject({
        hostFailures: expected,
        isExact: true,
      });
      seen.add(`${expected} ${run(provesFit(model, Math.max(1, expected)))}`);
    }
    expect([...seen].sort()).toEqual([
      '0 false',
      '1 false',
      '1 true',
      '2 false',
      '2 true',
      '3 false',
      '3 true',
    ]);
  });

  test('it claims no more than it has checked when there are too many combinations', () => {
    // No proof: there is exactly one place for each VM of three failed hosts.
    const vms = Array.from({ length: 21 }, (_, index) => vm(`v${index}`, index + 1, 100));
    expect(run(toleranceOf(run(FailureModel.of(cluster(24, vms)))))).toEqual({
      hostFailures: 2,
      isExact: false,
      limit: null,
    });
  });

  test('a failover under way takes its memory first', () => {
    const running = [vm('a', 1, 60), vm('b', 2, 60)];
    const tolerated = (vms: SnapshotVm[]) =>
      run(toleranceOf(run(FailureModel.of(cluster(3, vms))))).hostFailures;
    expect(tolerated(running)).toBe(1);
    expect(tolerated([...running, vm('c', 0, 60, { host: null })])).toBe(0);
  });
});

describe('balancing', () => {
  function plan(
    snapshot: Snapshot,
    loadOf: (vm: SnapshotVm) => HostLoad,
    more: Partial<BalanceInput> = {},
  ) {
    const on = (host: HostId) => snapshot.vms.filter((it) => it.host === host);
    const loads = new Map(
      snapshot.targets.map(({ host }) => [
        host,
        new Map(on(host).map((it) => [it.vm, loadOf(it)])),
      ]),
    );
    const free = { hostFailures: 0, maxMoves: 100, mayMove: () => true, isRefused: () => false };
    return run(planBalance({ snapshot, loads, ...free, ...more }));
  }
  const moves = (vms: SnapshotVm[], cpus: number, more: Partial<BalanceInput> = {}): string[] =>
    plan(cluster(3, vms), () => ({ cpus, memoryBytes: 5 }), more).moves.map(
      ({ name, companions, to, reason }) => `${[name, ...companions].join('+')} ${to} ${reason}`,
    );
  const three = (more: Partial<SnapshotVm> = {}) =>
    ['a', 'b', 'c'].map((name) => vm(name, 1, 10, more));

  test('moves as little as ends the overload, and towards the data', () => {
    expect(moves(three({ dataHosts: [h(1), h(3)] }), 1.5)).toEqual(['a h3 cpu']);
  });

  test('leaves a host that is not busy, and a VM that would overload any host', () => {
    expect(moves(three(), 1)).toEqual([]);
    expect(moves([vm('a', 1, 10)], 7)).toEqual([]);
  });

  test('brings a VM to its data unless that host is busy', () => {
    const remote = vm('a', 1, 10, { dataHosts: [h(2)] });
    expect(moves([remote, vm('b', 2, 10)], 1)).toEqual(['a h2 locality']);
    expect(moves([remote, vm('b', 2, 10)], 2)).toEqual([]);
  });

  test('keeps a VM at a site that has its data, and brings it to one', () => {
    const west = [h(1), h(3), h(4)];
    const atSites = (vms: SnapshotVm[]): Snapshot => ({
      vms,
      targets: cluster(4, vms).targets.map((it) => ({
        ...it,
        siteHosts: west.includes(it.host) ? west : [it.host],
      })),
    });
    const load = () => ({ cpus: 1.5, memoryBytes: 5 });
    const pinned = vm('pinned', 4, 10, { cpus: 8, dataHosts: [h(4)] });
    const heavy = (it: SnapshotVm) => (it.name === 'pinned' ? { cpus: 3, memoryBytes: 5 } : load());
    const crowded = plan(atSites([...three({ dataHosts: [h(4)] }), pinned]), heavy);
    expect(crowded.moves).toMatchObject([{ to: 'h3', reason: 'cpu' }]);
    const remote = plan(atSites([vm('a', 2, 10, { dataHosts: [h(4)] }), pinned]), heavy);
    expect(remote.moves).toMatchObject([
      { text: 'the site of h1 has its data, and the site of h2 has none' },
    ]);
  });

  test('keeps soft rules, and moves a group as one', () => {
    expect(moves(three({ affinity: { hosts: [h(1)] } }), 2)).toEqual([]);
    const rivals = [vm('a', 1, 10, { separate: 'x' }), vm('b', 1, 10, { separate: 'y' })];
    const others = [vm('c', 2, 10, { separate: ['x', 'y'] }), vm('d', 3, 10, { separate: 'x' })];
    const load = ({ host }: SnapshotVm) => ({ cpus: host === h(1) ? 3 : 0, memoryBytes: 5 });
    expect(plan(cluster(3, [...rivals, ...others]), load).moves).toMatchObject([
      { name: 'b', to: 'h3' },
    ]);
    const pairs = ['a', 'b', 'c', 'd'].map((name, i) => vm(name, 1, 10, { together: `g${i % 2}` }));
    expect(moves(pairs, 1.5)).toEqual(['a+c h2 cpu']);
  });

  test('does not fragment the memory that the reserve needs', () => {
    const vms = [vm('a', 1, 20), vm('b', 1, 20), vm('large', 2, 90, { dataHosts: [h(2)] })];
    const load = ({ host }: SnapshotVm) => ({ cpus: host === h(1) ? 3 : 0, memoryBytes: 5 });
    expect(plan(cluster(3, vms), load).moves).toMatchObject([{ to: 'h3' }]);
    const kept = plan(cluster(3, vms), load, { hostFailures: 1 });
    expect(kept.moves).toEqual([]);
    expect(kept.notes.join()).toContain('if h2 failed, VM large would be down');
  });

  test('property: under a steady load it comes to rest, and no move is reversed by the next', () => {
    let total = 0;
    for (let seed = 1; seed <= 150; seed += 1) {
      const random = new SeededRandom(seed);
      let snapshot = randomCluster(random);
      const loads = new Map(
        snapshot.vms.map((it) => [
          it.vm,
          { cpus: random.below(40) / 10, memoryBytes: random.below(it.memoryBytes) },
        ]),
      );
      const visited = new Set<string>();
      for (let last = ''; ; total += 1) {
        const [move] = plan(snapshot, (it) => loads.get(it.vm) as HostLoad, { maxMoves: 1 }).moves;
        if (move === undefined) break;
        expect(`${move.name} ${move.to}`, `seed ${seed}`).not.toBe(last);
        last = `${move.name} ${move.from}`;
        const names = [move.name, ...move.companions];
        snapshot = relocated(snapshot, new Map(names.map((name) => [vmId(name), move.to])));
        const state = snapshot.vms.map(({ host }) => host).join();
        expect(visited.has(state), `seed ${seed}`).toBe(false);
        visited.add(state);
      }
    }
    expect(total).toBeGreaterThan(150);
  });
});
