// A VM that is created while hosts are down gets the rest of its replicas and votes when they return.

import { expect, it } from 'vitest';
import { Cluster, type Machine } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { disks, MiB } from './support.ts';

const request = { name: 'web', memoryBytes: 96 * MiB, disks };

it.each([
  { down: ['host-3'], witnesses: [], isRunning: true, replicas: 2 },
  { down: ['host-3'], witnesses: [], isRunning: false, replicas: 2 },
  { down: ['host-2'], witnesses: ['host-3'], isRunning: true, replicas: 1 },
  { down: ['host-2', 'host-3'], witnesses: [], isRunning: false, replicas: 1 },
])('is repaired after $down returns (witnesses: $witnesses, running: $isRunning)', async (row) => {
  const cluster = await Cluster.started({
    hosts: 3,
    writeIntervalMs: slowWrites(1000),
    witnesses: row.witnesses,
  });
  for (const host of row.down) cluster.machine(host).crash();
  await cluster.run(8000);
  const { manager, name } = cluster.machine('host-1');
  await expect(cluster.wait(manager.createVm(request))).rejects.toMatchObject({
    code: 'policy-unsatisfiable',
    hint: expect.stringContaining('--allow-degraded'),
  });
  await cluster.wait(manager.createVm({ ...request, allowDegraded: true }));
  expect(manager.object('web/disk0').components).toHaveLength(row.replicas);
  expect(manager.object('web/disk0').voters).toHaveLength(row.down.length === 1 ? 3 : 1);
  expect(manager.vm('web').redundancy.state).toBe('degraded');
  if (row.isRunning) await cluster.wait(manager.startVm('web', { on: name }));
  await cluster.run(20_000);

  for (const host of row.down) await cluster.machine(host).boot();
  await cluster.until(() => manager.objects({ problems: true }).length === 0, 30_000);
  await cluster.run(5000);
  if (!row.isRunning) await cluster.wait(manager.startVm('web', { on: name }));
  await cluster.run(3000);
  expect(cluster.boots('web')).toBe(1);
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
});

it('gets all its voters as soon as a majority of them is back', async () => {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: slowWrites(1000) });
  const [first, second, third] = cluster.machines as [Machine, Machine, Machine];
  second.crash();
  third.crash();
  await cluster.run(8000);
  await cluster.wait(first.manager.createVm({ ...request, allowDegraded: true }));
  await second.boot();
  await cluster.run(30_000);
  first.crash();
  await third.boot();
  await cluster.run(8000);
  await second.startVm('web');
  expect(cluster.running('web')).toEqual([second.name]);
});

it('replaces an absent voter that returns with another store', async () => {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: slowWrites(1000) });
  const [first, second, third] = cluster.machines as [Machine, Machine, Machine];
  third.crash();
  await cluster.run(8000);
  await cluster.wait(first.manager.createVm({ ...request, allowDegraded: true }));
  third.virtual.replaceDisk();
  await third.boot();
  await cluster.until(() => first.manager.objects({ problems: true }).length === 0, 30_000);
  first.crash();
  await cluster.run(8000);
  await second.startVm('web');
  expect(cluster.running('web')).toEqual([second.name]);
});

it('names no removed host as a voter', async () => {
  const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(1000) });
  const { manager } = cluster.machine('host-1');
  for (const host of ['host-3', 'host-4']) cluster.machine(host).crash();
  await cluster.run(8000);
  await cluster.wait(manager.removeHost('host-3', { force: true }));
  await cluster.wait(manager.createVm({ ...request, allowDegraded: true }));
  expect(manager.object('web/disk0').voters).toEqual(['host-1', 'host-2', 'host-4']);
});

it('changes nothing while all hosts are online', async () => {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: slowWrites(1000) });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.createVm({ ...request, allowDegraded: true }));
  expect(manager.objects({ problems: true })).toEqual([]);
});
