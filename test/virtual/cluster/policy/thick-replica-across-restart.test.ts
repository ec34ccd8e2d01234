// A thick copy is being made on the only host that has room for it when that host's daemon is started anew. Whoever has
// the disk open asks the new daemon, every five seconds, to remove what there is of the copy. That daemon may not have
// listed its components by then.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(firstOf(1, [4250, 4000, 4500]))(
  'leaves room for the next attempt (the daemon is away for %i ms)',
  async (awayMs) => {
    const cluster = new Cluster({ hosts: 3, timings: { repairDelayMs: 20_000 } });
    const three = cluster.machine('host-3');
    three.disk.capacityBytes = 100 * MiB;
    await cluster.start();
    const policy = { failuresToTolerate: 1, stripes: 1, thick: true } as const;
    await cluster.runWeb({
      disks: [{ sizeBytes: 60 * MiB, policy }],
      hosts: ['host-1', 'host-2', 'host-3'].map(hostId),
    });
    const disk = () => cluster.machine('host-1').manager.object('web/disk0');
    expect(disk().components.map(({ host }) => host)).toEqual(['host-1', 'host-2']);
    cluster.machine('host-2').crash();
    three.disk.slowerByMs = 100;
    await cluster.until(() => three.disk.usedBytes > 50 * MiB, 120_000);
    three.killDaemon();
    await cluster.run(awayMs);
    three.disk.slowerByMs = 1000;
    await three.boot().catch(() => cluster.until(() => three.host !== null, 60_000));
    await cluster.run(3000);
    three.disk.slowerByMs = 0;
    await settlesWithin(cluster, 300_000, () => {
      expect(disk().inSync.length).toBe(2);
    });
  },
);
