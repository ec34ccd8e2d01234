// A host with a dead storage link runs a VM whose objects all other hosts reach: what its operator can do, and what is
// left of the VM on that host.

import { expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const others = ['host-1', 'host-2', 'host-3', 'host-4'];

/** `web` runs on host-5, which has none of its data. */
async function webOnFive(more: Partial<VmRequest> = {}): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 5 });
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  const disks = [{ sizeBytes: 4 * MiB }];
  await cluster.wait(
    manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks, hosts, ...more }),
  );
  await cluster.run(1000);
  await cluster.wait(manager.startVm('web', { on: hostId('host-5') }));
  if (more.protected === false) await cluster.run(3000);
  else await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  return cluster;
}

it('a VM that was switched off stays off when its host is, too', async () => {
  const cluster = await webOnFive();
  const { manager } = cluster.machine('host-1');
  cluster.world.partition('storage', [['host-5'], others]);
  await cluster.run(1000);
  const { power } = await cluster.wait(manager.stopVm('web', { force: true }));
  expect(power).toBe('off');
  cluster.machine('host-5').crash();
  await cluster.run(30_000);
  expect(cluster.running('web')).toEqual([]);
});

it('a VM that was switched off can be started where its objects are', async () => {
  const cluster = await webOnFive({ protected: false });
  const { manager } = cluster.machine('host-1');
  cluster.world.partition('storage', [['host-5'], others]);
  await cluster.run(10_000);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(10_000);
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  expect(cluster.running('web')).toEqual(['host-1']);
  cluster.world.heal('storage');
  await cluster.run(20_000);
  expect(cluster.running('web')).toEqual(['host-1']);
});

it('a VM is restarted though a host still lists what it had of it before', async () => {
  const cluster = await webOnFive();
  cluster.world.partition('both', [['host-5'], others]);
  await cluster.run(500);
  await cluster.wait(cluster.machine('host-5').manager.stopVm('web', { force: true }));
  await cluster.until(() => cluster.running('web').length === 1, 20_000); // nobody else has heard of it
  cluster.world.heal('ha');
  await cluster.run(5000);
  cluster.machine(cluster.running('web')[0] as string).crash();
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
  await cluster.run(2000);
  expect(cluster.machine('host-4').manager.vm('web').power).toBe('running');
  for (const { host } of cluster.machines) expect(host?.manager.status().waiting ?? []).toEqual([]);
});

it('a VM that waits for its storage is not said to be off', async () => {
  const cluster = await webOnFive();
  const { manager } = cluster.machine('host-1');
  for (const host of ['host-2', 'host-3', 'host-5']) cluster.machine(host).crash();
  await cluster.run(5000);
  await cluster.machine('host-5').boot();
  await cluster.run(15_000);
  expect(manager.status().waiting).toMatchObject([{ name: 'web', reason: 'storage' }]);
  await expect(cluster.wait(manager.stopVm('web', { force: true }))).rejects.toMatchObject({
    code: 'inaccessible',
  });
});

it.each([
  ['do not reach each other', true],
  ['reach each other in one direction only', false],
])('a VM is restarted though the two hosts that are left of its own %s', async (_, both) => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] }, 'host-4');
  const { manager } = cluster.machine('host-4');
  await cluster.wait(manager.startVm('web', { on: hostId('host-3') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.world.block('storage', 'host-1', 'host-2');
  if (both) cluster.world.block('storage', 'host-2', 'host-1');
  await cluster.run(10_000);
  cluster.machine('host-3').crash();
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
});
