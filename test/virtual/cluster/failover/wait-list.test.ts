import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';

it('whatever host is asked says why a VM waits', async () => {
  const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: slowWrites(2000) });
  const { manager } = cluster.machine('host-1');
  for (const host of cluster.machines.map(({ name }) => name)) {
    const name = `vm-of-${host}`;
    const disks = [{ sizeBytes: 4 * 2 ** 20 }];
    await cluster.wait(manager.createVm({ name, memoryBytes: 7000 * 2 ** 20, disks }));
    await cluster.run(500);
    await cluster.wait(manager.startVm(name, { on: hostId(host) }));
  }
  await cluster.run(5000);
  cluster.machine('host-4').crash();
  await cluster.run(30_000);
  const notes = () =>
    ['host-1', 'host-2', 'host-3'].map(
      (host) => cluster.machine(host).manager.vm('vm-of-host-4').note ?? '',
    );
  for (const note of notes()) expect(note).toContain('memory');
  await cluster.wait(manager.stopVm('vm-of-host-1', { force: true }));
  await cluster.run(20_000);
  expect(notes()).toEqual(['', '', '']);
});
