// A disk whose record no reachable host knows is listed as a problem.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('a disk of which nobody knows more than its name is told of as a problem', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  const others = ['host-1', 'host-2', 'host-3'];
  const disks = [{ sizeBytes: 4 * 2 ** 20, policy: { failuresToTolerate: 0, stripes: 1 } }];
  const objectHosts = { disk0: [hostId('host-4')], namespace: others.map(hostId) };
  const web = { name: 'web', memoryBytes: 96 * 2 ** 20, disks, objectHosts };
  await cluster.wait(cluster.machine('host-1').manager.createVm(web));
  await cluster.run(10_000);
  for (const name of [...others, 'host-4']) cluster.machine(name).crash();
  await cluster.run(1000);
  await Promise.all(others.map((name) => cluster.machine(name).boot()));
  await cluster.run(30_000);
  const { manager } = cluster.machine('host-1');
  expect(manager.vm('web').accessible).toBe(false);
  expect(manager.objects({ problems: true })).not.toEqual([]);
});
