// A device that needs seconds to say that it can not write does not keep its copy for ever.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, fastDevices, fastPolicy, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';
import { mustFire } from '../../../support/must-happen.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(
  firstOf(2, [
    ['write', 10_000],
    ['sync', 0],
    ['write', 0],
    ['sync', 10_000],
  ] as const),
)(
  'makes a copy anew elsewhere where its device fails each %s after %d ms',
  async (what, takesMs) => {
    const cluster = await Cluster.started({
      hosts: 5,
      writeIntervalMs: slowWrites(1000),
      devices: fastDevices,
      timings: { repairDelayMs: 100_000 },
    });
    await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: fastPolicy });
    const { manager } = cluster.machine('host-1');
    const { disk } = cluster.machine('host-2').virtual.device('nvme');
    disk.fault = mustFire(({ kind, file }) => {
      const isBad = kind === what && file.endsWith('.data');
      disk.slowerByMs = isBad ? takesMs : 0; // of this operation alone
      return isBad ? new DiskError('failed', 'no') : null;
    });
    await settlesWithin(cluster, 1_200_000, () => {
      expect(manager.object('web/disk0').problems).toEqual([]);
    });
  },
);
