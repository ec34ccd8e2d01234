// A cluster that has shrunk from three hosts to two behaves like one that was created with two.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it.each([2, 3])(
  'a VM with one copy needs no other host (cluster made with %s hosts)',
  async (hosts) => {
    const cluster = await Cluster.started({ hosts, timings: { repairDelayMs: 30_000 } });
    const { manager } = cluster.machine('host-1');
    await cluster.wait(
      manager.createVm({
        name: 'web',
        memoryBytes: 96 * MiB,
        disks: [{ sizeBytes: MiB }],
        policy: 'single',
        objectHosts: { disk0: [hostId('host-1')] },
      }),
    );
    await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
    await cluster.run(5000);
    if (hosts === 3) {
      cluster.machine('host-3').crash();
      await cluster.run(5000);
      await cluster.wait(manager.removeHost(hostId('host-3'), { force: true }));
      await cluster.run(60_000);
      await cluster.wait(manager.setDiskPolicy('web', 'disk0', 'single'));
      await cluster.run(60_000);
    }
    expect(manager.object('web/namespace').problems).toEqual([]);
    cluster.machine('host-2').crash();
    await cluster.run(20_000);
    expect(cluster.running('web')).toEqual(['host-1']);
  },
);
