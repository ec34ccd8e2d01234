// One device that never answers again does not end the scrub of its host's other devices.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';
import { firstOf, slowHeartbeats, slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(firstOf(1, [true, false]))(
  'rot is found on the main device (another one hangs: %s)',
  async (hangs) => {
    const cluster = await Cluster.started({
      hosts: 3,
      devices: fastDevices,
      timings: { ...slowHeartbeats, scrubIntervalMs: 60_000 },
    });
    const [one, two] = [hostId('host-1'), hostId('host-2')];
    const fast = { failuresToTolerate: 0, stripes: 1, deviceClass: 'fast' } as const;
    await cluster.makeWeb({
      name: 'fast',
      disks: [{ sizeBytes: 4 * MiB }],
      policy: fast,
      hosts: [two],
    });
    const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'large' } as const;
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], policy, whenHung: 'leave' });
    expect(cluster.running('web')).toEqual([one]);
    const { virtual } = cluster.machine(two);
    if (hangs) virtual.device('nvme').disk.slowerByMs = 1e12;
    cluster.workload.intervalMs = slowWrites(5000);
    await cluster.run(10 * 60_000); // by now the device is given up
    cluster.workload.intervalMs = 1e9; // from now on only the scrub reads
    await cluster.run(60_000);
    expect(virtual.disk.corrupt(40).length).toBeGreaterThan(0);
    await settlesWithin(cluster, 10 * 60_000, () => {
      const told = cluster.machine(one).events.map(({ text }) => text);
      expect(told.join('\n')).toMatch('was repaired from another replica');
    });
  },
);
