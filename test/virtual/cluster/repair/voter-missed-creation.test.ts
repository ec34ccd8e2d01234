// A voter that missed the making of a VM is being replaced when all hosts lose their power, and the maker stays away for good: the VM is
// to be had with that voter all the same.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('a VM is not lost with its maker while its voters are being changed', async () => {
  const cluster = await Cluster.started({ hosts: 4, timings: { repairDelayMs: 20_000 } });
  const { world } = cluster;
  let hasMissed = false;
  let isJoint = false;
  world.observe({
    reached(machine, point) {
      if (point.at === 'register.invoked' && !hasMissed) {
        hasMissed = true;
        world.storageNetwork.cut(machine.name, hostId('host-3'));
      }
      if (point.at === 'acceptor.accepted' && machine.name === 'host-2')
        isJoint ||= point.record.nextVoters !== undefined;
    },
  });
  const made = cluster.machine('host-1').manager.createVm({
    name: 'web',
    memoryBytes: 96 * 2 ** 20,
    disks: [{ path: '/mnt/nfs/web.img' }],
    objectHosts: { namespace: ['host-1', 'host-2', 'host-3'].map(hostId) },
  });
  await cluster.until(() => hasMissed, 10_000);
  cluster.machine('host-3').crash();
  world.storageNetwork.healAll();
  await cluster.wait(made);
  await cluster.until(() => isJoint, 120_000);
  for (const one of ['host-1', 'host-2', 'host-4']) cluster.machine(one).crash();
  await cluster.run(1000);
  for (const one of ['host-2', 'host-3', 'host-4']) await cluster.machine(one).boot();
  await cluster.run(90_000);
  await cluster.wait(cluster.machine('host-2').manager.startVm('web', {}));
  expect(cluster.running('web')).toHaveLength(1);
});
