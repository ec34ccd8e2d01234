// The host to be removed has the only replica of a disk, and the host that is asked to remove it has just started,
// alone or with all others.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it.each([
  [['host-1'], 0],
  [['host-1'], 100],
  [['host-1', 'host-2', 'host-3'], 30_000],
])(
  'a host with the only copy is not removed without force (started anew: %s, %i ms before)',
  async (anew, ms) => {
    const cluster = await Cluster.started({ hosts: 4 });
    const disks = [{ sizeBytes: 4 * 2 ** 20, policy: { failuresToTolerate: 0, stripes: 1 } }];
    const objectHosts = {
      disk0: [hostId('host-4')],
      namespace: ['host-2', 'host-3', 'host-4'].map(hostId),
    };
    const web = { name: 'web', memoryBytes: 96 * 2 ** 20, disks, objectHosts };
    await cluster.wait(cluster.machine('host-2').manager.createVm(web));
    await cluster.run(10_000);
    cluster.machine('host-4').crash();
    await cluster.run(30_000);
    for (const name of anew) cluster.machine(name).crash();
    await cluster.run(1000);
    await Promise.all(anew.map((name) => cluster.machine(name).boot()));
    await cluster.run(ms);
    const removed = cluster.machine('host-1').manager.removeHost('host-4');
    await expect(cluster.wait(removed)).rejects.toMatchObject({
      code: 'last-copy',
      message: expect.stringContaining('web/disk0'),
    });
  },
);
