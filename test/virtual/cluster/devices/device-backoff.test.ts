// A device that does not take a new component is not chosen again and again, and is used once it works.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { DiskOperation } from '../../../../src/simulator/world/disk/attached-disk.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it.each([
  // Inodes, quota or the pool below are used up: ENOSPC, though statfs tells of free space.
  [
    'thin',
    ({ kind }: DiskOperation) => (kind === 'write' ? new DiskError('full', 'no space left') : null),
  ],
  // One bad area: all of a thick copy is written when it is made.
  [
    'thick',
    ({ kind, file }: DiskOperation) =>
      kind === 'write' && file.endsWith('.data')
        ? new DiskError('failed', 'input/output error')
        : null,
  ],
] as const)(
  'makes a lost %s copy anew on another host where the first choice does not take it',
  async (sort, fault) => {
    const cluster = await Cluster.started({
      hosts: 6,
      writeIntervalMs: slowWrites(1000),
      devices: fastDevices,
      timings: { repairDelayMs },
    });
    const policy = {
      failuresToTolerate: 1,
      stripes: 1,
      deviceClass: 'fast',
      ...(sort === 'thick' ? { thick: true } : {}),
    } as const;
    await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy });
    const { manager } = cluster.machine('host-1');
    // The others have something already, so host-4 is the first choice.
    const hosts = ['host-5', 'host-6', 'host-3'].map(hostId);
    const disks = [{ sizeBytes: 8 * MiB }];
    await cluster.wait(
      manager.createVm({ name: 'db', memoryBytes: 96 * MiB, disks, policy, hosts }),
    );
    await cluster.run(1000);
    cluster.machine('host-4').virtual.device('nvme').disk.fault = fault;
    cluster.machine('host-2').virtual.device('nvme').disk.isFailed = true;
    await settlesWithin(cluster, repairDelayMs + 300_000, () => {
      expect(manager.object('web/disk0').problems).toEqual([]);
    });
  },
);

it('follows a policy soon after all devices for it had a bad moment', async () => {
  const cluster = await Cluster.started({
    hosts: 3,
    writeIntervalMs: slowWrites(1000),
    devices: fastDevices,
  });
  const policy = { failuresToTolerate: 0, stripes: 1 } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts: [hostId('host-1')] });
  const disks = cluster.machines.map(({ virtual }) => virtual.device('nvme').disk);
  for (const disk of disks)
    disk.fault = ({ kind, file }) =>
      kind === 'write' && file.startsWith('components/') ? new DiskError('failed', 'no') : null;
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, deviceClass: 'fast' }));
  await cluster.run(10_000);
  expect(manager.object('web/disk0').problems).not.toEqual([]);
  for (const disk of disks) disk.fault = () => null;
  await cluster.run(60_000);
  expect(manager.object('web/disk0').problems).toEqual([]);
});
