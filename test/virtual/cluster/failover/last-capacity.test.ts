// VMs that cannot be started must not keep the last free capacity from one that can.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

it.each([
  [12, 'medium'],
  [12, 'high'],
] as const)(
  '%d VMs of priority %s are on shared storage that is dead, and there is room for one',
  async (count, priority) => {
    const cluster = await Cluster.started({ hosts: 5, writeIntervalMs: slowWrites(5000) });
    const { manager } = cluster.machine('host-5');
    const on = hostId('host-1');
    const paths = Array.from({ length: count }, (_, i) => `path-${i}`);
    const objects = ['object'];
    for (const name of [...paths, ...objects]) {
      const disk = name.startsWith('path')
        ? { path: `/mnt/nfs/${name}.img`, unfenced: true }
        : { sizeBytes: 4 * MiB };
      await cluster.wait(
        manager.createVm({
          name,
          memoryBytes: 64 * MiB,
          disks: [disk],
          priority: name.startsWith('path') ? priority : 'medium',
          hosts: ['host-2', 'host-3', 'host-4'].map(hostId),
        }),
      );
      await cluster.wait(manager.startVm(name, { on }));
    }
    await cluster.until(
      () => [...paths, ...objects].every((n) => manager.vm(n).protection.status === 'protected'),
      20_000,
    );
    for (const { virtual, name } of cluster.machines) {
      virtual.pathLookMs = 3001; // as `PathLooks`: no answer within 3 s
      virtual.sharedStorageProblem = 'its storage has not answered';
      virtual.memoryBytes = name === 'host-2' ? 100 * MiB : 10 * MiB; // room for one more VM
    }
    await cluster.run(2000);
    cluster.machine('host-1').crash();
    const began = cluster.now();
    let at = -1;
    for (let s = 0; s < 600 && at < 0; s += 5) {
      await cluster.run(5000);
      if (cluster.running('object').length === 1) at = Math.round((cluster.now() - began) / 1000);
    }
    expect(at).toBeGreaterThan(0);
    expect(at).toBeLessThan(180);
  },
);
