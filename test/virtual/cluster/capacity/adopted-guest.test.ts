// The memory of a guest that a daemon adopts without knowing its definition.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('is counted while the voters of its VM are out of reach', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  await cluster.makeWeb({ memoryBytes: 300 * MiB, disks: [{ sizeBytes: MiB }], hosts });
  const owner = cluster.machine('host-4');
  await cluster.wait(owner.manager.startVm('web', { on: owner.name }));
  cluster.world.isolate('both', owner.name);
  owner.virtual.killDaemon();
  owner.virtual.startDaemon();
  await cluster.run(1000);
  expect(owner.manager.vms()).toEqual([]);
  expect(owner.modules.runner.running()).toMatchObject([{ name: 'web', memoryBytes: 300 * MiB }]);
});
