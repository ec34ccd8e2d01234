// A disk that is only read: who has its other copy is asked for nothing, and may be gone for long.

import { expect, it } from 'vitest';
import { Cluster, fastPolicy, MiB } from '../../../support/cluster.ts';

it.each(['host-1', 'host-4'])(
  'does not give up the only copy that is there because its device stands still for a moment (on %s)',
  async (on) => {
    const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
    const cluster = await Cluster.started({ hosts: 4, devices });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy });
    cluster.workload.blocks = 1000; // it reads all of them before it writes
    const { disk } = cluster.machine('host-1').virtual.device('nvme');
    disk.slowerByMs = 30;
    await cluster.machine('host-3').startVm('web', on);
    await cluster.run(3000);
    cluster.machine('host-2').crash(); // for good
    await cluster.run(15_000);
    expect(cluster.writes('web')).toBe(0);
    disk.slowerByMs = 3000;
    await cluster.run(4000);
    disk.slowerByMs = 0;
    await cluster.run(10_000);
    const told = cluster.machine(on).events.map(({ text }) => text);
    expect(told).not.toContain('The replica of web/disk0 on host-1 is out of sync');
  },
);
