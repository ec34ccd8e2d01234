// A disk is to move to fast devices, and these are full by now. Meanwhile it is still to survive what its policy says.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, fastPolicy, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it('a lost copy is made anew on devices like those that the disk is on', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    devices: fastDevices,
    timings: { repairDelayMs },
  });
  const policy = { ...fastPolicy, deviceClass: 'large' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], policy });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', fastPolicy));
  for (const { virtual } of cluster.machines) virtual.device('nvme').disk.isFull = true;
  await cluster.run(10_000);
  const isOn = (host: string) =>
    manager.object('web/disk0').components.some((one) => one.host === hostId(host));
  expect(isOn('host-2')).toBe(true);
  cluster.machine('host-2').crash(); // for good
  await settlesWithin(cluster, repairDelayMs + 120_000, () => {
    expect(isOn('host-2')).toBe(false);
    expect(manager.object('web/disk0').inSync).toHaveLength(2);
  });
});
