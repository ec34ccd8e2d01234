// There are two hosts for data and a witness, and one of the former is gone: there is no place for the second copy.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';

const repairDelayMs = 20_000;

it.each(['host-2', 'host-4'])(
  'a VM that is off is not repaired again and again, but at once when %s is there',
  async (back) => {
    const cluster = await Cluster.started({
      hosts: 4,
      witnesses: ['host-3'],
      timings: { repairDelayMs },
    });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    for (const host of ['host-2', 'host-4']) cluster.machine(host).crash();
    // After a quarter of an hour the next attempt is minutes away.
    await cluster.run(isLongRun ? 3_600_000 : 900_000);
    const taken = cluster.points.filter(({ at }) => at === 'lock.taken').length;
    expect(taken).toBeLessThan(20);
    await cluster.machine(back).boot();
    const { manager } = cluster.machine('host-1');
    await cluster.until(() => manager.object('web/disk0').problems.length === 0, 60_000);
  },
);
