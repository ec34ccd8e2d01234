import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it('VMs that are made at once are spread over all hosts', async () => {
  const cluster = await Cluster.started({ hosts: 6 });
  const { manager } = cluster.machine('host-1');
  const disks = [{ sizeBytes: 4 * 2 ** 20 }];
  const make = (_: unknown, index: number) =>
    manager.createVm({ name: `vm-${index}`, memoryBytes: 96 * 2 ** 20, disks });
  await cluster.wait(Promise.all(Array.from({ length: 18 }, make)));
  const copies = new Map<string, number>();
  for (const { components } of manager.objects({})) {
    for (const { host } of components) copies.set(host, (copies.get(host) ?? 0) + 1);
  }
  expect([...copies.values()]).toEqual([6, 6, 6, 6, 6, 6]);
});
