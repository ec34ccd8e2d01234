// A copy whose device got full is made anew where there is room, and is not copied there again and again.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, fastDevices, fastPolicy, MiB } from '../../../support/cluster.ts';
import { slowHeartbeats, slowWrites } from '../../../support/effort.ts';
import { mustFire } from '../../../support/must-happen.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 20_000;

it.each(['running', 'off'])(
  'makes a copy anew elsewhere where its device has no space left, of a VM that is %s',
  async (power) => {
    const cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      devices: fastDevices,
      timings: { repairDelayMs },
    });
    await cluster.makeWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
    const { manager } = cluster.machine('host-1');
    const disk = () => manager.object('web/disk0');
    cluster.machine('host-2').virtual.device('nvme').disk.isFull = true;
    await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
    await cluster.until(() => disk().problems.length > 0, 20_000);
    if (power === 'off') await cluster.wait(manager.stopVm('web', { force: true }));
    await settlesWithin(cluster, repairDelayMs + 3_600_000 / 4, () => {
      expect(disk().components.map(({ host }) => host)).not.toContain(hostId('host-2'));
      expect(disk().problems).toEqual([]);
    });
  },
);

it('does not copy the same data again and again to a device on which it has no room', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    devices: fastDevices,
    timings: slowHeartbeats,
  });
  await cluster.makeWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
  const { manager } = cluster.machine('host-1');
  const { disk: nvme } = cluster.machine('host-2').virtual.device('nvme');
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.run(300);
  // Some of it fits.
  nvme.capacityBytes = nvme.usedBytes + 4096;
  let bytes = 0;
  const { watcher } = nvme;
  nvme.watcher = {
    wrote(file, offset, data) {
      if (file.endsWith('.data')) bytes += data.length;
      watcher?.wrote(file, offset, data);
    },
  };
  await cluster.run(10_000);
  cluster.workload.intervalMs = slowWrites(5000);
  await cluster.run(590_000);
  expect(bytes).toBeLessThan(10 * nvme.capacityBytes);
});

it('starts a VM whose disk has all of its space though the devices got full before its first start', async () => {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast', thick: true } as const;
  await cluster.makeWeb({ disks: [{ sizeBytes: 8 * MiB }], policy });
  for (const { virtual } of cluster.machines) virtual.device('nvme').disk.isFull = true;
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.until(() => cluster.writes('web') > 10, 20_000);
  expect(manager.object('web/disk0').problems).toEqual([]);
});

it('moves a disk whose only device is full to another one while its guest waits for space', async () => {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  const policy = { failuresToTolerate: 0, stripes: 1, deviceClass: 'fast' } as const;
  const hosts = [hostId('host-1')];
  await cluster.makeWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts });
  for (const { virtual } of cluster.machines) virtual.device('nvme').disk.isFull = true;
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.run(10_000);
  expect(cluster.writes('web')).toBe(0);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, deviceClass: 'large' }));
  await cluster.until(() => cluster.writes('web') > 10, 60_000);
  expect(cluster.boots('web')).toBe(1);
});

it('makes a copy anew elsewhere where its device works and does not take it, and does not try without pause', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(1000),
    devices: fastDevices,
    timings: { repairDelayMs: 100_000 },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
  const { manager, events } = cluster.machine('host-1');
  cluster.machine('host-2').virtual.device('nvme').disk.fault = mustFire(({ kind, file }) =>
    kind === 'write' && file.endsWith('.data') ? new DiskError('failed', 'no') : null,
  );
  await cluster.run(90_000);
  expect(events.filter(({ text }) => text.startsWith('Resyncing')).length).toBeLessThan(5);
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 120_000, 250);
});
