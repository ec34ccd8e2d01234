// A host whose link keeps flapping still detects the failure of another host.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

it('makes copies of a dead host anew though the link of the host that does it fails again and again', async () => {
  const cluster = await Cluster.started({
    hosts: 5,
    writeIntervalMs: slowWrites(2000),
    timings: { repairDelayMs: 60_000 },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager, name } = cluster.machine('host-1');
  const others = cluster.machines.flatMap((one) => (one.name === name ? [] : [one.name]));
  const disk = () => manager.object('web/disk0');
  expect(disk().components.map(({ host }) => host)).toEqual([name, hostId('host-2')]);
  cluster.machine('host-2').crash();
  for (let times = 0; times < 6; times += 1) {
    await cluster.run(40_000);
    cluster.world.partition('storage', [others, [name]]);
    await cluster.run(4000);
    cluster.world.heal('storage');
  }
  await cluster.run(10_000);
  expect(disk().components.map(({ host }) => host)).not.toContain(hostId('host-2'));
  expect(disk().problems).toEqual([]);
});
