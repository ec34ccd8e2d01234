// One host has a longer lease in its configuration than the others. New stores hear of both lengths while they note the first.
// What they note last must be the longest: after a restart they have to wait for it.

import { expect, it } from 'vitest';
import type { Timings } from '../../../../src/model/limits.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it.each([1, 2, 3, 4])(
  'voters that were restarted leave a long lease alone (seed %d)',
  async (seed) => {
    const cluster = new Cluster({ hosts: 3, seed });
    const options = cluster.world.options as { timings: Timings };
    const { timings } = options;
    options.timings = { ...timings, leaseDurationMs: 40_000 };
    cluster.machine('host-1').virtual.powerOn();
    options.timings = timings;
    // Their disks take some milliseconds, as real ones do.
    const others = [cluster.machine('host-2'), cluster.machine('host-3')];
    for (const { disk } of others) disk.slowerByMs = 5;
    await cluster.start();
    await cluster.run(3000);
    for (const { disk } of others) disk.slowerByMs = 0;
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    const { manager } = cluster.machine('host-1');
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    cluster.world.partition('both', [['host-1'], ['host-2', 'host-3']]);
    for (const name of ['host-2', 'host-3']) {
      cluster.machine(name).killDaemon();
      await cluster.machine(name).boot();
    }
    await cluster.run(30_000);
    expect(cluster.running('web')).toEqual(['host-1']);
  },
);
