// A VM that a proxy agent reported to the master during its creation is restarted like any other afterwards.

import { it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

// The proxy agent is asked every second, and says once that the VM is not made yet.
it.each([750, 1250, 1750])('is restarted when its host dies (%i ms)', async (ms) => {
  const cluster = await Cluster.started({ hosts: 7 });
  const { world } = cluster;
  world.isolate('storage', 'host-7'); // so there is always a proxy agent
  world.block('storage', 'host-1', 'host-6');
  world.block('storage', 'host-6', 'host-1');
  await cluster.run(8000 + ms);
  const { manager } = cluster.machine('host-2');
  const hosts = ['host-2', 'host-3', 'host-4'].map(hostId);
  const disks = [{ sizeBytes: 4 * MiB }];
  await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks, hosts }));
  world.storageNetwork.heal(hostId('host-1'), hostId('host-6'));
  world.storageNetwork.heal(hostId('host-6'), hostId('host-1'));
  await cluster.run(5000);
  await cluster.wait(manager.startVm('web', { on: hostId('host-4') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  await cluster.run(2000);
  cluster.machine('host-4').crash();
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-4'), 30_000);
});
