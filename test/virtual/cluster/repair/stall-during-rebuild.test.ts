// A copy whose host needed too long twice, an hour apart, while it was being filled is not thrown away.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, fastPolicy, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

it.each([[[30_000, 160_000]]])(
  'is filled to its end where its device stands still for 3 s after %j ms',
  async (stallsAtMs) => {
    const cluster = new Cluster({
      hosts: 5,
      writeIntervalMs: slowWrites(2000),
      devices: fastDevices,
      timings: { repairDelayMs: 100_000 },
    });
    cluster.hideHoles();
    await cluster.start();
    await cluster.runWeb({ disks: [{ sizeBytes: 300 * MiB }], policy: fastPolicy });
    const { manager } = cluster.machine('host-1');
    const holders = () => manager.object('web/disk0').components.map(({ host }) => host);
    const inSync = () => manager.object('web/disk0').inSync.length;
    cluster.machine('host-2').virtual.device('nvme').disk.isFailed = true;
    await cluster.until(() => !holders().includes(hostId('host-2')), 300_000, 250);
    const beganAtMs = cluster.now();
    const second = holders().find((host) => host !== 'host-1') as string;
    const { disk } = cluster.machine(second).virtual.device('nvme');
    disk.slowerByMs = 400; // so that it takes several minutes
    for (const at of stallsAtMs) {
      await cluster.run(beganAtMs + at - cluster.now());
      disk.slowerByMs = 3000;
      await cluster.run(3000);
      disk.slowerByMs = 400;
    }
    await cluster.until(() => inSync() === 2, 3_000_000, 1000);
    const rebuilds = cluster
      .machine('host-1')
      .events.filter(({ text }) => text.startsWith('Rebuilding'));
    expect(rebuilds).toHaveLength(1);
  },
);
