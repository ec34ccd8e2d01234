// What-if against what happens: random clusters lose random hosts, and the VMs that stay down are those predicted.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { isError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { restartPriorities } from '../../../../src/model/vm/vm.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { seedCount } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';

const shortOfCpus = 13;
const seeds = [...new Set([...Array.from({ length: seedCount(7) }, (_, i) => i + 1), shortOfCpus])];
const seen = new Set<string>();

function randomVm(random: SeededRandom, name: string, hosts: readonly string[]): VmRequest {
  const shuffled = hosts.map((host) => ({ host, key: random.below(1000) }));
  const some = shuffled.sort((a, b) => a.key - b.key).map(({ host }) => hostId(host));
  const rules = random.pick<Partial<VmRequest>>([
    {},
    {},
    { separate: 'a', separateRequired: true },
    { separate: 'a' },
    { together: 'b' },
    { affinity: { hosts: some.slice(-random.pick([1, 2])), required: true } },
  ]);
  const failuresToTolerate = random.pick([0, 1, 1, 1, 1, 1]);
  return {
    name,
    cpus: random.pick([1, 1, 1, 6]),
    memoryBytes: 100 * MiB * (1 + random.below(5)),
    disks: [{ sizeBytes: 4 * MiB, policy: { failuresToTolerate, stripes: 1 } }],
    objectHosts: { namespace: some.slice(1, 4), disk0: some.slice(0, 2 * failuresToTolerate + 1) },
    priority: random.pick(restartPriorities),
    protected: random.chance(0.9),
    ...rules,
  };
}

it.each(seeds)(
  'predicts which VMs stay down, and the status never promises more: seed %d',
  async (seed) => {
    const random = new SeededRandom(seed);
    const cluster = new Cluster({
      hosts: 4 + random.below(2),
      cpus: [8, 4, 4, 4, 8],
      seed,
      writeIntervalMs: 1000,
    });
    for (const { virtual } of cluster.machines) {
      virtual.memoryBytes = 100 * MiB * (5 + random.below(5));
    }
    await cluster.start();
    const hosts = cluster.machines.map(({ name }) => name);
    const { manager } = random.pick(cluster.machines);
    const names = Array.from({ length: 5 + random.below(6) }, (_, index) => `vm${index}`);
    for (const name of names) {
      const created = manager.createVm(randomVm(random, name, hosts));
      await cluster.wait(created.then(() => manager.startVm(name, {}))).catch((error: unknown) => {
        if (!isError(error, 'rule-violation') && !isError(error, 'no-capacity')) throw error;
      });
    }
    await cluster.run(1000);
    const running = names.filter((name) => cluster.running(name).length === 1);
    const victim = () => cluster.running(random.pick(running));
    const failed = [...new Set([...victim(), ...(random.chance(0.3) ? victim() : [])])];
    const { failures } = await cluster.wait(manager.capacity.whatIf({ hosts: failed }));
    const { tolerance } = await cluster.wait(manager.capacity.forecast());
    const boots = () => running.reduce((sum, name) => sum + cluster.boots(name), 0);
    const bootsBefore = boots();

    for (const host of failed) cluster.machine(host).crash();
    await cluster.run(9000);
    const writes = new Map(running.map((name) => [name, cluster.writes(name)]));
    await cluster.run(3000);

    const { lost = [], restarted } = failures[0] ?? {};
    const down = running.filter((name) => cluster.writes(name) === writes.get(name));
    expect(lost.map(({ name }) => name).sort()).toEqual(down.sort());
    expect(restarted).toBe(boots() - bootsBefore);
    if (lost.some((vm) => vm.isProtected))
      expect(tolerance.hostFailures).toBeLessThan(failed.length);
    for (const { cause, host } of lost)
      seen.add(failed.some((it) => it === host) ? cause : `${cause} of a survivor`);
    if (restarted !== 0) seen.add('restart');
  },
);

it('has met every kind of outcome in these seeds', () => {
  const kinds = [
    'restart',
    'storage',
    'storage of a survivor',
    'memory',
    'cpus',
    'rules',
    'unprotected',
  ];
  expect([...seen].sort()).toEqual(kinds.sort());
});
