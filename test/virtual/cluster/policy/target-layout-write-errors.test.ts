// New trees of disks whose devices do not take what is copied to them.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';
import { mustFire } from '../../../support/must-happen.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it('moves a disk to devices that take it where one of them does not', async () => {
  const cluster = await Cluster.started({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    devices: fastDevices,
    timings: { repairDelayMs: 20_000 },
  });
  const policy = { failuresToTolerate: 0, stripes: 1 } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts: [hostId('host-1')] });
  const { manager } = cluster.machine('host-1');
  cluster.machine('host-1').virtual.device('nvme').disk.fault = mustFire(({ kind, file }) =>
    kind === 'write' && file.endsWith('.data') ? new DiskError('failed', 'no') : null,
  );
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, deviceClass: 'fast' }));
  await settlesWithin(cluster, 600_000, () => {
    expect(manager.object('web/disk0').problems).toEqual([]);
  });
});

it.each(firstOf(1, [true, false]))(
  'repairs a disk beside four whose new devices do not take them: %s',
  async (isTheirs) => {
    const cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      devices: fastDevices,
      timings: { repairDelayMs: 20_000 },
    });
    const { manager } = cluster.machine('host-1');
    const disks = [{ sizeBytes: 8 * MiB }];
    const names = ['a', 'b', 'c', 'd'];
    const policy = { failuresToTolerate: 0, stripes: 1, deviceClass: 'large' } as const;
    for (const name of names) {
      const objectHosts = { disk0: [hostId('host-1')] };
      await cluster.wait(
        manager.createVm({ name, memoryBytes: 96 * MiB, disks, policy, objectHosts }),
      );
      await cluster.wait(manager.startVm(name, { on: hostId('host-1') }));
    }
    await cluster.runWeb({ disks, policy: { ...policy, failuresToTolerate: 1 } });
    if (isTheirs)
      cluster.machine('host-1').virtual.device('nvme').disk.fault = mustFire(({ kind, file }) =>
        kind === 'write' && file.endsWith('.data') ? new DiskError('failed', 'no') : null,
      );
    for (const name of names)
      await cluster.wait(manager.setDiskPolicy(name, 'disk0', { ...policy, deviceClass: 'fast' }));
    await cluster.run(10_000);
    cluster.machine('host-2').crash();
    await settlesWithin(cluster, 20_000 + 600_000, () => {
      expect(manager.object('web/disk0').problems).toEqual([]);
    });
  },
);
