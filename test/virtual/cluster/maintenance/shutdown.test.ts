// The clean shutdown of a host, and of the whole cluster.

import { expect, it } from 'vitest';
import { MiB, QuietCluster } from './fixture.ts';

it('a master hands over, migrates what can move, and gets its VMs back after the boot', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 1);
  await cluster.runVm('tied', 1, { affinity: { hosts: ['host-1'], required: true } });
  expect(cluster.at(1).status().master).toBe('host-1');
  expect(await cluster.wait(cluster.at(1).shutdown.host())).toMatchObject({
    vms: [],
    migrated: ['web'],
    stopped: [{ name: 'tied', reason: expect.stringContaining('affinity') }],
  });
  expect(cluster.at(3).status().master).toBe('host-2');
  expect(cluster.at(3).vm('tied').protection.status).toBe('protected');
  cluster.machine('host-1').crash();
  await cluster.run(3000);
  await cluster.machine('host-1').boot();
  await cluster.untilOn('tied', 'host-1');
  await cluster.untilOn('web', 'host-1', 40_000);
  expect(cluster.vmsOf('vm.started')).toEqual(['web', 'tied', 'tied']);
});

it('hosts that shut down together keep their votes until all guests have stopped', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 3);
  const down = cluster.machines.map(async (machine) => {
    await machine.manager.shutdown.host({ timeoutMs: 5000 });
    return cluster.vmsOf('vm.shutDown');
  });
  expect(await cluster.wait(Promise.all(down))).toEqual([['web'], ['web'], ['web']]);
  cluster.at(2).shutdown.cancelHost();
  await cluster.untilOn('web', 'host-2');
});

// The simulated link carries 1.25 GB/s, so 6 GiB take 5 s. The first time limit is 3 s.
it.each([
  ['lets a migration finish that makes progress', 600_000, 0, ['big'], [5, 10]],
  ['cuts that migration off without a later limit', undefined, 0, [], [3, 4]],
  ['cuts that migration off at the later limit', 4000, 0, [], [4, 5]],
  ['gives up on a migration that never converges', 600_000, 1e13, [], [60, 90]],
] as const)('a host %s', async (_, maxTimeoutMs, dirtyBytesPerSecond, migrated, [least, most]) => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('big', 2, { memoryBytes: 6 * 1024 * MiB });
  Object.assign(cluster.machine('host-2').guest('big'), { dirtyBytesPerSecond });
  const { shutdown } = cluster.at(2);
  const beganMs = cluster.now();
  shutdown.host({ timeoutMs: 3000, maxTimeoutMs }).catch(() => undefined);
  await cluster.until(() => shutdown.hostStatus().phase !== 'migrating', 1000 * most, 250);
  expect(cluster.now() - beganMs).toBeGreaterThanOrEqual(1000 * least);
  expect(shutdown.hostStatus().migrated).toEqual(migrated);
});

async function withChain(options: { readonly hosts: number } = { hosts: 3 }) {
  const cluster = await QuietCluster.started(options);
  await cluster.runVm('db', 1, { protected: false });
  await cluster.runVm('app', 2, { after: ['db'] });
  await cluster.runVm('web', 3, { after: ['app'] });
  return cluster;
}

const isRunning = (cluster: QuietCluster, name: string) => cluster.running(name).length === 1;

it('the cluster stops in reverse order and starts in order, with its unprotected VMs', async () => {
  const cluster = await withChain();
  const status = await cluster.wait(cluster.at(2).shutdown.cluster());
  expect(status).toMatchObject({ phase: 'stopped', vms: [], unconfirmed: [] });
  expect(cluster.vmsOf('vm.shutDown')).toEqual(['web', 'app', 'db']);
  await expect(cluster.wait(cluster.at(1).startVm('db', {}))).rejects.toThrow('cluster shutdown');
  for (const machine of cluster.machines) machine.crash();
  for (const machine of cluster.machines) {
    await machine.boot();
    await cluster.run(machine.name === 'host-3' ? 0 : 6000);
    expect(isRunning(cluster, 'db')).toBe(false);
  }
  await cluster.until(() => isRunning(cluster, 'web'), 20_000);
  expect(cluster.vmsOf('vm.started').slice(3)).toEqual(['db', 'app', 'web']);
  await cluster.run(2000);
  expect(cluster.at(1).vm('db').protection.status).toBe('unprotected');
  expect(cluster.at(1).status().warnings).toEqual([]);
});

it('outlives the host that ordered it and one restart, and ends when it is cancelled', async () => {
  const cluster = await withChain();
  void cluster
    .at(3)
    .shutdown.cluster()
    .catch(() => undefined);
  await cluster.until(() => cluster.at(1).shutdown.clusterStatus().phase !== 'none', 1000);
  cluster.machine('host-3').crash();
  await cluster.until(() => cluster.vmsOf('vm.shutDown').includes('db'), 20_000);
  await cluster.machine('host-3').boot();
  await cluster.run(65_000);
  expect(cluster.vmsOf('vm.started')).toHaveLength(3);
  await cluster.wait(cluster.at(1).stopVm('db', { force: false }));
  await cluster.wait(cluster.at(1).shutdown.cancelCluster());
  await cluster.until(() => isRunning(cluster, 'web'), 20_000);
  expect(cluster.vmsOf('vm.started').slice(3)).toEqual(['app', 'web']);
});

it('kills a guest that ignores the button in time, and resumes though one host never went off', async () => {
  const cluster = await withChain();
  cluster.machine('host-3').guest('web').isHung = true;
  const beganMs = cluster.now();
  const status = await cluster.wait(cluster.at(1).shutdown.cluster({ timeoutMs: 9000 }));
  expect(status.vms).toEqual([]);
  expect(cluster.now() - beganMs).toBeLessThan(9000);
  const texts = (host: string) => cluster.machine(host).events.map(({ text }) => text);
  expect(texts('host-3')).toContain('VM web did not shut down in time and was killed');
  expect(texts('host-1')).toContain('VM db was shut down');
  for (const machine of cluster.machines.slice(0, 2)) {
    machine.crash();
    await machine.boot();
  }
  await cluster.until(() => isRunning(cluster, 'web'), 80_000);
});

it('resumes although the last host gave a new order when the others were already off', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 1, { maxRestarts: 0 });
  await cluster.wait(cluster.at(2).shutdown.cluster());
  for (const machine of cluster.machines.slice(1)) machine.crash();
  await cluster.run(3000);
  await cluster.wait(cluster.at(1).shutdown.cluster());
  cluster.machine('host-1').crash();
  await cluster.run(1000);
  for (const machine of cluster.machines) await machine.boot();
  await cluster.until(() => isRunning(cluster, 'web'), 15_000);
});

it('an order that a host brings back from its power cut stops no guests', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 2);
  for (const network of ['ha', 'storage'] as const) cluster.world.isolate(network, 'host-1');
  await cluster.run(3000);
  await cluster.wait(cluster.at(1).shutdown.cluster({ timeoutMs: 1000 }));
  cluster.machine('host-1').crash();
  for (const network of ['ha', 'storage'] as const) cluster.world.heal(network);
  await cluster.run(17_000);
  await cluster.machine('host-1').boot();
  await cluster.run(5000);
  expect(cluster.vmsOf('vm.shutDown')).toEqual([]);
  expect(cluster.at(1).shutdown.clusterStatus().phase).toBe('none');
});

it('the shutdown of its host is no failure of a VM that may not be restarted', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  const affinity = { hosts: ['host-2'], required: true };
  await cluster.runVm('once', 2, { maxRestarts: 0, affinity });
  await cluster.wait(cluster.at(2).shutdown.host({ timeoutMs: 1000 }));
  await cluster.run(1000);
  cluster.at(2).shutdown.cancelHost();
  await cluster.untilOn('once', 'host-2');
  await cluster.run(1000);
  cluster.machine('host-2').crash();
  await cluster.until(() => cluster.vmsOf('failover.abandoned').length > 0, 15_000);
});
