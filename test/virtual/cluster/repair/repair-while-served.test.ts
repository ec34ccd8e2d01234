// A disk of a VM that is off is served, and a host is gone for good: what the VM has there is made anew all the same.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { slowHeartbeats, slowWrites } from '../../../support/effort.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const repairDelayMs = 60_000;

async function serve(by: string) {
  const cluster = await Cluster.started({
    hosts: 6,
    writeIntervalMs: slowWrites(2000),
    timings: { ...slowHeartbeats, repairDelayMs },
  });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB }] });
  await cluster.wait(cluster.machine(by).virtual.useDisk('web', 'disk0', 400_000));
  await cluster.run(10_000);
  return cluster;
}

it('the host that serves it', async () => {
  const cluster = await serve('host-1');
  cluster.machine('host-1').crash();
  await settlesWithin(cluster, repairDelayMs + 900_000, () => {
    const { manager } = cluster.machine('host-3');
    expect(manager.objects({ problems: true }).map((one) => [one.label, ...one.problems])).toEqual(
      [],
    );
  });
});

it('the host of a copy of its other disk', async () => {
  const cluster = await serve('host-6');
  cluster.machine('host-2').crash();
  await settlesWithin(cluster, repairDelayMs + 900_000, () => {
    const { manager } = cluster.machine('host-3');
    expect(manager.objects({ problems: true }).map((one) => [one.label, ...one.problems])).toEqual(
      [],
    );
  });
});
