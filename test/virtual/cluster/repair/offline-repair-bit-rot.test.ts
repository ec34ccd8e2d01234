import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it('rot on the disk of a VM that was switched off is reported once, and repaired', async () => {
  const cluster = await Cluster.started({ hosts: 3, timings: { scrubIntervalMs: 60_000 } });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(10_000);
  const { virtual } = cluster.machine('host-2');
  expect(virtual.disk.corrupt(3)).toHaveLength(3);
  await settlesWithin(cluster, 200_000, () => {
    const told = cluster.machine('host-2').manager.events();
    expect(told.filter(({ type }) => type === 'storage.badBlock')).toHaveLength(1);
    const all = manager.events();
    expect(all.filter(({ type }) => type === 'storage.repaired')).toHaveLength(3);
  });
  const [one, two] = ['host-1', 'host-2'].map((name) => {
    const { disk } = cluster.machine(name).virtual;
    const file = [...disk.files.keys()].find((it) => it.endsWith('.data')) as string;
    return disk.bytesOf(file).subarray(0, 4 * MiB);
  });
  expect(Buffer.compare(one as Uint8Array, two as Uint8Array)).toBe(0);
});
