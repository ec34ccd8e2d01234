// One voter missed the making of a VM; its policy was raised since, so that it has five voters and stands two failures: it is to be had
// when all have lost their power, and two stay away.

import { expect, it } from 'vitest';
import { type HostId, hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('a VM with five voters is to be had with three of them', async () => {
  const cluster = await Cluster.started({ hosts: 6 });
  const { world } = cluster;
  let hasMissed = false;
  let voters: readonly HostId[] = [];
  world.observe({
    reached(machine, point) {
      if (point.at === 'register.invoked' && !hasMissed) {
        hasMissed = true;
        world.storageNetwork.cut(machine.name, hostId('host-3'));
      }
      if (point.at !== 'register.committed' || point.record.kind !== 'namespace') return;
      if (point.record.voters.length === 5) voters = point.record.voters.map(({ host }) => host);
    },
  });
  const made = cluster.machine('host-1').manager.createVm({
    name: 'web',
    memoryBytes: 96 * 2 ** 20,
    disks: [{ sizeBytes: 2 ** 20 }],
    objectHosts: {
      namespace: ['host-1', 'host-2', 'host-3'].map(hostId),
      disk0: ['host-4', 'host-5', 'host-6'].map(hostId),
    },
  });
  await cluster.until(() => hasMissed, 10_000);
  cluster.machine('host-3').crash();
  world.storageNetwork.healAll();
  await cluster.wait(made);
  await cluster.run(3000);
  const policy = { failuresToTolerate: 2, stripes: 1 };
  await cluster.wait(cluster.machine('host-1').manager.setDiskPolicy('web', 'disk0', policy));
  await cluster.until(() => voters.length === 5, 120_000);
  expect(voters).toEqual(expect.arrayContaining(['host-1', 'host-2', 'host-3']));
  for (const { name } of cluster.machines) if (name !== 'host-3') cluster.machine(name).crash();
  await cluster.run(1000);
  for (const one of ['host-3', 'host-4', 'host-5', 'host-6']) await cluster.machine(one).boot();
  await cluster.run(120_000);
  expect(
    cluster
      .machine('host-4')
      .manager.vms()
      .map(({ name }) => name),
  ).toEqual(['web']);
  await cluster.wait(cluster.machine('host-4').manager.startVm('web', {}));
  expect(cluster.running('web')).toHaveLength(1);
});
