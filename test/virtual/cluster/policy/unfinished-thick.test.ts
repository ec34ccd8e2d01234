// Thick disks, and copies of them, that are not wanted any more while they are being made.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it.each([repairDelayMs / 2, 5 * repairDelayMs])(
  'gives back the space of a disk that was never finished (its host is away for %i ms)',
  async (awayMs) => {
    const cluster = await Cluster.started({ hosts: 4, timings: { repairDelayMs } });
    const two = cluster.machine('host-2');
    const { manager } = cluster.machine('host-1');
    two.virtual.disk.slowerByMs = 350;
    const policy = { failuresToTolerate: 0, stripes: 1, thick: true } as const;
    const objectHosts = {
      disk0: [hostId('host-2')],
      namespace: ['host-1', 'host-3', 'host-4'].map(hostId),
    };
    const disks = [{ sizeBytes: 1024 * MiB }];
    manager
      .createVm({ name: 'web', memoryBytes: 96 * MiB, policy, objectHosts, disks })
      .catch(() => undefined);
    await cluster.run(40_000);
    expect(two.disk.usedBytes).toBeGreaterThan(100 * MiB);
    two.crash();
    await cluster.run(awayMs);
    two.virtual.disk.slowerByMs = 0;
    await two.boot();
    await settlesWithin(cluster, 200_000, () => {
      expect(manager.vms()).toEqual([]);
      expect(two.disk.usedBytes).toBeLessThan(20 * MiB);
    });
  },
);

it('gives back the space of a copy that the policy does not ask for any more by the time it is made', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const { manager } = cluster.machine('host-1');
  const policy = { failuresToTolerate: 0, stripes: 1, thick: true } as const;
  const disks = [{ sizeBytes: 100 * MiB }];
  const hosts = [hostId('host-1')];
  await cluster.wait(
    manager.createVm({ name: 'web', memoryBytes: 96 * MiB, policy, hosts, disks }),
  );
  await cluster.run(5000);
  const others = [cluster.machine('host-2'), cluster.machine('host-3')];
  for (const { virtual } of others) virtual.disk.slowerByMs = 500;
  const used = () => others.map(({ disk }) => disk.usedBytes).reduce((sum, bytes) => sum + bytes);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 1 }));
  await cluster.until(() => used() > 30 * MiB, 60_000);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', policy));
  await settlesWithin(cluster, 300_000, () => {
    expect(used()).toBeLessThan(20 * MiB);
  });
});
