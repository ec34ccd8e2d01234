// An optional disk on other hosts than the rest of its VM: its hosts are offline, or its record is learned late, while
// the guest keeps running.

import { describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const near = ['host-1', 'host-2', 'host-3'];

/** The VM runs on host 1, and has the disk on these hosts. */
async function clusterWithDiskOn(
  hosts: readonly string[],
  options: Partial<ClusterOptions> = {},
): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: near.length + hosts.length, ...options });
  const policy = { failuresToTolerate: (hosts.length - 1) / 2, stripes: 1 };
  await cluster.runWeb({
    disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB, required: false, policy }],
    objectHosts: { disk1: hosts.map(hostId) },
  });
  await cluster.run(5000);
  return cluster;
}

describe('the daemon is started anew, and learns of the disk only after it has opened the others', () => {
  const others = ['host-4', 'host-5', 'host-6'];

  it.each(
    firstOf(2, [
      ['nothing else happens', 0, 1],
      ['the hosts of the disk can not be reached for a while', 20_000, 1],
      ['nothing else happens', 0, 2],
      ['nothing else happens', 0, 3],
      ['nothing else happens', 0, 4],
      ['the hosts of the disk can not be reached for a while', 20_000, 2],
    ]),
  )('the guest goes on (%s, %i ms, seed %i)', async (_, awayMs, seed) => {
    const cluster = await clusterWithDiskOn(others, { seed });
    if (awayMs > 0) cluster.world.partition('storage', [near, others]);
    await cluster.run(awayMs / 4);
    cluster.machine('host-1').virtual.restartDaemon();
    await cluster.run(awayMs);
    cluster.world.heal('storage');
    cluster.workload.intervalMs = slowWrites(1000);
    await cluster.run(30_000);
    expect(cluster.boots('web')).toBe(1);
  });

  it('also where the disks are placed as usual, by different policies', async () => {
    const cluster = await Cluster.started({ hosts: 6 });
    const { manager } = cluster.machine('host-1');
    const mirror = { failuresToTolerate: 1, stripes: 1 };
    const disks = [
      { sizeBytes: 4 * MiB, policy: 'mirror-3' },
      { sizeBytes: 4 * MiB, policy: mirror, required: false },
    ];
    await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }));
    await cluster.run(1000);
    const voters = (label: string) => manager.object(`web/${label}`).voters;
    const on = voters('namespace').find((host) => !voters('disk1').includes(host));
    if (on === undefined) throw new Error('no such host');
    await cluster.wait(manager.startVm('web', { on }));
    await cluster.run(10_000);
    cluster.machine(on).virtual.restartDaemon();
    cluster.workload.intervalMs = slowWrites(1000);
    await cluster.run(30_000);
    expect(cluster.boots('web')).toBe(1);
  });
});

describe('the only host of the disk is away', () => {
  it.each(firstOf(1, [true, false]))(
    'a guest that waits for it is not ended (daemon restarted: %s)',
    async (isRestarted) => {
      const cluster = await clusterWithDiskOn(['host-4']);
      cluster.world.partition('storage', [near, ['host-4']]);
      await cluster.run(10_000);
      if (isRestarted) cluster.machine('host-1').virtual.restartDaemon();
      await cluster.run(180_000);
      expect(cluster.boots('web')).toBe(1);
      cluster.world.heal('storage');
      const before = cluster.writes('web');
      await cluster.run(30_000);
      expect(cluster.writes('web')).toBeGreaterThan(before + 10);
      expect(cluster.boots('web')).toBe(1);
    },
  );

  it.each(firstOf(1, [true, false]))(
    'a guest that hangs, and asks nothing of it, is started again (daemon restarted: %s)',
    async (isRestarted) => {
      const cluster = await clusterWithDiskOn(['host-4'], { timings: { repairDelayMs: 60_000 } });
      cluster.machine('host-1').guest('web').isHung = true;
      await cluster.run(1000);
      cluster.machine('host-4').crash();
      await cluster.run(1000);
      if (isRestarted) cluster.machine('host-1').virtual.restartDaemon();
      await settlesWithin(cluster, 600_000, () => {
        expect(cluster.boots('web')).toBe(2);
      });
    },
  );

  it('a guest that is started before any host knows of the disk gets it later', async () => {
    const cluster = await clusterWithDiskOn(['host-4']);
    for (const machine of cluster.machines) machine.crash();
    for (const host of near) await cluster.machine(host).boot();
    await cluster.until(() => cluster.running('web').length === 1, 60_000);
    await cluster.run(10_000);
    expect(cluster.machine('host-1').manager.vm('web').detached).toEqual(['disk1']);
    await cluster.machine('host-4').boot();
    await cluster.run(30_000);
    const [on = ''] = cluster.running('web');
    expect(cluster.machine(on).guest('web').diskNames).toEqual(['disk0', 'disk1']);
    expect(cluster.machine('host-1').manager.vm('web').detached).toEqual([]);
  });
});
