import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it('rot on the disk of a VM that was switched off is reported', async () => {
  const cluster = await Cluster.started({ hosts: 3, timings: { scrubIntervalMs: 60_000 } });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(10_000);
  const { virtual } = cluster.machine('host-2');
  expect(virtual.disk.corrupt(3)).toHaveLength(3);
  await settlesWithin(cluster, 200_000, () => {
    const told = cluster.machine('host-2').manager.events();
    expect(told.filter(({ type }) => type === 'storage.badBlock')).not.toEqual([]);
  });
});
