// Replicas and votes that move without a failure: for maintenance, to the VM's host, and for balance.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { diskBalanceTask } from '../../../../src/manager/request-tasks/cluster-tasks.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { MiB, QuietCluster } from '../maintenance/fixture.ts';

const timings = { repairIntervalMs: 500 };

function create(cluster: QuietCluster, name: string, more: Partial<VmRequest> = {}) {
  const request = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], ...more };
  return cluster.wait(cluster.at(1).createVm(request));
}

function replicaHosts(cluster: QuietCluster, vm: string): string[] {
  const { components } =
    cluster
      .at(1)
      .vm(vm)
      .objects.find(({ name }) => name === 'disk0') ?? {};
  return (components ?? []).map(({ host }) => host).sort();
}

const hosts = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));

it('evacuates running and idle VMs without lowering their redundancy, or says why it cannot', async () => {
  const cluster = await QuietCluster.started({ hosts: 4, timings });
  await cluster.runVm('web', 1);
  await create(cluster, 'idle', { hosts: hosts(2, 3, 1) });
  await create(cluster, 'voted', { hosts: hosts(1, 3, 2) });
  await create(cluster, 'x', { hosts: hosts(2), policy: { failuresToTolerate: 0, stripes: 2 } });
  cluster.machine('host-4').crash();
  await cluster.run(4000);
  const { maintenance } = cluster.at(1);
  await cluster.wait(maintenance.set('host-2', { on: true, evacuateData: true, force: true }));
  const status = () => cluster.wait(maintenance.status('host-2'));
  expect((await status()).dataProblem).toContain('no other host is reachable');
  await cluster.machine('host-4').boot();
  let left = await status();
  for (
    const endMs = cluster.now() + 30_000;
    left.replicas + left.votes > 0 && cluster.now() < endMs;
  ) {
    expect(
      cluster
        .at(1)
        .vms()
        .map(({ redundancy }) => redundancy.tolerates),
    ).toEqual([1, 1, 1, 0]);
    await cluster.run(100);
    left = await status();
  }
  expect(left).toMatchObject({ replicas: 0, votes: 0, dataProblem: null });
  await create(cluster, 'new');
  expect(await status()).toMatchObject({ replicas: 0, votes: 0 });
  expect(cluster.at(1).objects({ problems: true })).toEqual([]);
  expect(cluster.boots('web')).toBe(1);
});

it('waits longer for a host in maintenance before it rebuilds, but not for ever', async () => {
  const cluster = await QuietCluster.started({
    hosts: 4,
    timings: { ...timings, repairDelayMs: 7000 },
  });
  await cluster.runVm('web', 1);
  await cluster.wait(cluster.at(1).maintenance.set('host-2', { on: true }));
  await create(cluster, 'new');
  expect(replicaHosts(cluster, 'new')).not.toContain('host-2');
  cluster.machine('host-2').crash();
  await cluster.run(35_000);
  expect(cluster.vmsOf('storage.rebuild')).toEqual([]);
  await cluster.until(() => cluster.vmsOf('storage.rebuild').includes('web'), 15_000);
});

it('moves a replica after a migration, and keeps the replicas at two sites', async () => {
  const cluster = await QuietCluster.started({ hosts: 4, sites: ['a', 'b', 'c', 'b'], timings });
  await cluster.runVm('web', 1);
  await cluster.run(4000);
  await cluster.wait(
    cluster.at(1).migrations.start('web', { to: hostId('host-4'), moveReplicas: true }),
  );
  await cluster.until(() => replicaHosts(cluster, 'web').join() === 'host-1,host-4', 20_000);
  await cluster.until(() => cluster.at(1).objects({ problems: true }).length === 0, 10_000);
  expect(cluster.boots('web')).toBe(1);
});

it('rebalances disks once on request, and leaves pinned ones', async () => {
  const cluster = await QuietCluster.started({ hosts: 4, timings });
  cluster.machine('host-4').crash();
  await cluster.run(4000);
  await create(cluster, 'pinned', { hosts: hosts(1, 2, 3), disks: [{ sizeBytes: 2 * MiB }] });
  for (const name of ['a', 'b', 'c']) await create(cluster, name);
  await cluster.wait(cluster.at(1).startVm('a', {}));
  const { diskBalancing } = cluster.at(2);
  const status = () => cluster.wait(diskBalancing.status());
  expect(await status()).toMatchObject({ moves: [], blocker: expect.stringContaining('host-4') });
  await cluster.machine('host-4').boot();
  await cluster.run(2000);
  const { moves } = await cluster.wait(diskBalancing.apply());
  expect(moves.map(({ to }) => to)).toEqual(['host-4', 'host-4']);
  for (let polls = 0; polls < 40 && (await status()).isRunning; polls += 1) await cluster.run(500);
  expect(await status()).toMatchObject({ moves: [], isRunning: false, error: null, blocker: null });
  for (const { disk } of moves) expect(replicaHosts(cluster, disk.charAt(0))).toContain('host-4');
  expect(replicaHosts(cluster, 'pinned')).toEqual(['host-1', 'host-2']);
});

it('ends a rebalancing that is cancelled after the move that is under way', async () => {
  const cluster = await QuietCluster.started({ hosts: 4, timings });
  cluster.machine('host-4').crash();
  await cluster.run(4000);
  const names = ['a', 'b', 'c', 'd'];
  for (const name of names) await create(cluster, name);
  await cluster.machine('host-4').boot();
  await cluster.run(2000);
  const manager = cluster.at(2);
  const plan = await cluster.wait(manager.diskBalancing.apply());
  expect(plan.moves).toHaveLength(2);
  const { id, done } = diskBalanceTask(manager, null, plan);
  await cluster.wait(manager.tasks.cancel(id));
  await expect(cluster.wait(done)).rejects.toThrow('was cancelled');
  expect(names.filter((name) => replicaHosts(cluster, name).includes('host-4'))).toHaveLength(1);
});

it('fills a new device by itself, but not while HA is disarmed', async () => {
  const devices = [{ name: 'new', class: 'large', diskBytes: 64 * 1024 * MiB }] as const;
  const cluster = await QuietCluster.started({
    hosts: 3,
    witnesses: ['host-3'],
    devices,
    timings: { ...timings, repairDelayMs: 20_000 },
  });
  const { virtual } = cluster.machine('host-1');
  const replicasByDevice = () => manager.hosts()[0]?.devices.map(({ components }) => components);
  virtual.device('new').disk.isPulled = true;
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  const { manager } = cluster.machine('host-1');
  await cluster.run(4000);
  for (const name of ['a', 'b']) await create(cluster, name);
  await cluster.wait(manager.startVm('a', {}));
  await cluster.wait(manager.ha.disarm({}));
  virtual.device('new').disk.isPulled = false;
  await cluster.run(8000);
  expect(replicasByDevice()).toEqual([2, 0]);
  await cluster.wait(manager.ha.arm());
  await cluster.until(() => replicasByDevice()?.join() === '0,2', 20_000);
  await cluster.run(5000);
  expect(cluster.vmsOf('storage.moving')).toHaveLength(2);
  expect(manager.objects({ problems: true })).toEqual([]);
});
