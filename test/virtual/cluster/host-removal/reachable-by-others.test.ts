// The link between two hosts is cut. A host that one of them cannot reach may still be alive.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';

it.each(firstOf(2, ['host-1', 'host-2', 'host-3']))(
  '%s does not remove a host that others hear',
  async (asked) => {
    const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(1000) });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
    await cluster.machine('host-1').startVm('web', 'host-4');
    await cluster.run(5000);
    cluster.world.block('both', 'host-4', asked);
    cluster.world.block('both', asked, 'host-4');
    await cluster.run(20_000);
    expect(cluster.running('web')).toEqual(['host-4']);
    const { manager } = cluster.machine(asked);
    const said = await cluster.wait(manager.removeHost('host-4').then(() => 'removed', String));
    await cluster.run(60_000);
    expect([said, cluster.running('web')]).toEqual([
      expect.stringContaining('is still online'),
      ['host-4'],
    ]);
  },
);
