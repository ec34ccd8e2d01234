// A daemon that stood still for a moment has its timers before it reads what the others answered meanwhile. They were
// not silent for that.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('a copy that answered stays in sync, and the VM survives the loss of its host', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const two = cluster.machine('host-2');
  await cluster.wait(two.manager.startVm('web', { on: hostId('host-2') }));
  await cluster.run(5000);
  let isStill = false;
  cluster.world.observe({
    wrote() {
      if (isStill) return;
      isStill = true;
      two.virtual.freezeDaemon();
    },
  });
  await cluster.until(() => isStill, 5000);
  await cluster.run(2500);
  two.virtual.thawDaemon();
  await cluster.run(300);
  expect(cluster.machine('host-4').manager.object('web/disk0').inSync).toHaveLength(2);
  two.crash();
  await cluster.run(20_000);
  expect(cluster.running('web')).toHaveLength(1);
});
