// A host that was cut off during a VM's creation briefly sees the VM as unfinished when it returns. It must not clean
// up what other hosts have used since.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('a VM that ran and is off is not removed by a host that missed that it is made', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  let isCut = false;
  cluster.world.observe({
    reached(_, point) {
      if (isCut || point.at !== 'register.accepting' || point.record.kind !== 'disk') return;
      isCut = true;
      cluster.world.isolate('storage', 'host-1');
    },
  });
  const { manager } = cluster.machine('host-4');
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  await cluster.wait(
    manager.createVm({
      name: 'web',
      memoryBytes: 96 * MiB,
      hosts,
      disks: [{ sizeBytes: 4 * MiB }],
    }),
  );
  expect(isCut).toBe(true);
  await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
  await cluster.run(2000);
  expect(cluster.writes('web')).toBeGreaterThan(5);
  await cluster.wait(manager.stopVm('web', { force: true }));
  // Each host looks for what is left half-made every 5 s: host-1 is back half a second before.
  await cluster.run(9500 - cluster.now());
  cluster.world.heal('storage');
  await cluster.run(5000);
  expect(manager.vms().map(({ name }) => name)).toEqual(['web']);
  await cluster.wait(manager.startVm('web', {}));
  await cluster.run(3000);
  expect(cluster.running('web')).toHaveLength(1);
});
