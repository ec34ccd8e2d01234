// VMs on clusters that are small, or of which a part is away: they can be made, and are as safe as the hosts
// allow once there are more of them.

import { describe, expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';

const vm = { name: 'web', memoryBytes: 96 * MiB };

it('a VM without a second copy is made, and runs, with one host and two witnesses', async () => {
  const cluster = await Cluster.started({ hosts: 3, witnesses: ['host-2', 'host-3'] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(
    manager.createVm({ ...vm, policy: 'single', disks: [{ sizeBytes: 4 * MiB }] }),
  );
  expect(manager.object('web/namespace').voters).toHaveLength(3);
  await cluster.wait(manager.startVm('web', {}));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  await cluster.until(() => cluster.writes('web') >= 3, 10_000);
});

it('a host is known from the moment at which it has joined', async () => {
  const cluster = new Cluster({ hosts: 2 });
  const all = cluster.world.members;
  cluster.world.members = all.slice(0, 1);
  const one = cluster.machine('host-1');
  await one.boot();
  await cluster.run(5000);
  cluster.world.members = all;
  one.host?.membersChanged();
  expect(one.manager.hosts().map(({ name }) => name)).toEqual(['host-1', 'host-2']);
});

describe('a VM whose disk is a path', () => {
  const disks = [{ path: '/mnt/nfs/web.img', unfenced: true }];

  async function isFailedOver(cluster: Cluster): Promise<void> {
    await cluster.machine('host-1').startVm('web');
    await cluster.run(20_000);
    expect(cluster.machine('host-1').manager.objects({ problems: true })).toEqual([]);
    expect(cluster.machine('host-1').manager.vm('web').protection.status).toBe('protected');
    cluster.machine('host-1').crash();
    await cluster.until(() => cluster.running('web').length === 1, 60_000);
    cluster.assertSafe();
  }

  it('is failed over though one of three hosts was away when it was made', async () => {
    const cluster = await Cluster.started({ hosts: 3 });
    cluster.machine('host-3').crash();
    await cluster.run(5000);
    await cluster.wait(cluster.machine('host-1').manager.createVm({ ...vm, disks }));
    await cluster.machine('host-3').boot();
    await isFailedOver(cluster);
  });

  it('is failed over though it was made when the cluster had one host', async () => {
    const cluster = new Cluster({ hosts: 3 });
    const all = cluster.world.members;
    cluster.world.members = all.slice(0, 1);
    const one = cluster.machine('host-1');
    await one.boot();
    await cluster.run(5000);
    await cluster.wait(one.manager.createVm({ ...vm, disks }));
    cluster.world.members = all;
    for (const machine of cluster.machines) machine.virtual.powerOn();
    one.host?.membersChanged();
    await cluster.run(5000);
    await isFailedOver(cluster);
  });
});
