// Failover on a congested HA network, where an answer takes more than 300 ms.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(
  firstOf(2, [
    [190, 'reaches', false],
    [160, 'does not reach', true],
    [100, 'reaches', false],
    [160, 'reaches', false],
  ]),
)(
  'a VM is restarted on a host that is not the master (%d ms each way; the master %s its objects)',
  async (delayMs, _, isCutOff) => {
    const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(1000) });
    await cluster.makeWeb({
      disks: [{ sizeBytes: 4 * MiB }],
      hosts: ['host-2', 'host-3', 'host-4'].map(hostId),
      affinity: { hosts: ['host-2', 'host-3'].map(hostId), required: true },
    });
    const { manager } = cluster.machine('host-1');
    await cluster.wait(manager.startVm('web', { on: hostId('host-3') }));
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    for (const network of cluster.world.networks('ha')) {
      Object.assign(network.manners, { minDelayMs: delayMs, maxDelayMs: delayMs + 5 });
    }
    if (isCutOff) cluster.world.isolate('storage', 'host-1');
    await cluster.run(10_000);
    expect([manager.status().master, cluster.boots('web')]).toEqual(['host-1', 1]);
    cluster.machine('host-3').crash();
    await settlesWithin(cluster, 120_000, () => {
      expect(manager.status().waiting).toEqual([]);
      expect(cluster.running('web')).toEqual(['host-2']);
    });
  },
);
