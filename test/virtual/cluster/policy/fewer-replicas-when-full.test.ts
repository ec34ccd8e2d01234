// Both devices of a disk are full, and its guest waits for a write: with fewer copies there would be room.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(firstOf(1, ['host-4', 'host-1']))(
  'a copy can be taken away where the devices are full (runs on %s)',
  async (on) => {
    const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
    const cluster = await Cluster.started({ hosts: 5, devices });
    const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
    await cluster.makeWeb({ disks: [{ sizeBytes: 64 * MiB }], policy });
    const { manager } = cluster.machine('host-3');
    await cluster.wait(manager.startVm('web', { on: hostId(on) }));
    await cluster.run(1000);
    for (const name of ['host-1', 'host-2'])
      cluster.machine(name).virtual.device('nvme').disk.isFull = true;
    cluster.workload.blocks = 16_000;
    await cluster.run(30_000);
    const states = () =>
      manager.object('web/disk0').components.map(({ host, state }) => `${host} ${state}`);
    await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 0 }));
    await settlesWithin(cluster, 300_000, () => {
      expect(states()).toHaveLength(1);
    });
  },
);
