// What was made of copies that will never be finished does not stay in use, though their host was away when they were given up.

import { it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

const devices = [{ name: 'nvme', class: 'fast', diskBytes: 100 * MiB }] as const;
const policy = { failuresToTolerate: 0, stripes: 1, thick: true, deviceClass: 'fast' } as const;

/** Only the device of host-4 has room, and not for two copies. */
async function start(mayBeAnywhere: boolean) {
  const cluster = new Cluster({
    hosts: 4,
    writeIntervalMs: slowWrites(1000),
    devices,
    timings: { repairDelayMs: 20_000 },
  });
  cluster.hideHoles();
  await cluster.start();
  for (const name of mayBeAnywhere ? ['host-1', 'host-2', 'host-3'] : ['host-2', 'host-3'])
    cluster.machine(name).virtual.device('nvme').disk.capacityBytes = 20 * MiB;
  const four = cluster.machine('host-4');
  const { disk } = four.virtual.device('nvme');
  const isHalfMade = () => cluster.until(() => disk.usedBytes > 40 * MiB, 120_000);
  const isWhole = () => {
    const { manager } = cluster.machine('host-1');
    return cluster.until(() => manager.object('web/disk0').problems.length === 0, 900_000, 250);
  };
  return { cluster, four, disk, isHalfMade, isWhole };
}

it('moves a disk to the only device for it, though its host loses power amid that', async () => {
  const { cluster, four, disk, isHalfMade, isWhole } = await start(true);
  await cluster.runWeb({
    disks: [{ sizeBytes: 60 * MiB }],
    policy: { failuresToTolerate: 0, stripes: 1 },
    hosts: [hostId('host-1')],
  });
  disk.slowerByMs = 300;
  await cluster.wait(cluster.machine('host-1').manager.setDiskPolicy('web', 'disk0', policy));
  await isHalfMade();
  four.crash();
  await cluster.run(10_000);
  disk.slowerByMs = 0;
  await four.boot();
  await isWhole();
  cluster.assertSafe();
});

it('makes a copy on the only device for it, though that fails for a moment amid that', async () => {
  const { cluster, disk, isHalfMade, isWhole } = await start(false);
  await cluster.runWeb({ disks: [{ sizeBytes: 60 * MiB }], policy, hosts: [hostId('host-1')] });
  disk.slowerByMs = 300;
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 1 }));
  await isHalfMade();
  disk.isFailed = true;
  await cluster.run(15_000);
  disk.slowerByMs = 0;
  disk.isFailed = false;
  await isWhole();
  cluster.assertSafe();
});
