import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('a small disk of a VM that is off gets its copy back while large ones are being copied', async () => {
  const cluster = new Cluster({ hosts: 4, timings: { repairDelayMs: 20_000 } });
  cluster.hideHoles();
  await cluster.start();
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
  for (const [name, size] of [
    ['a', 2000],
    ['b', 2000],
    ['small', 2],
  ] as const) {
    const disks = [{ sizeBytes: size * MiB }];
    await cluster.wait(manager.createVm({ name, memoryBytes: 96 * MiB, disks, hosts }));
  }
  await cluster.run(1000);
  for (const { virtual } of cluster.machines) virtual.disk.slowerByMs = 300;
  cluster.machine('host-2').crash();
  const isWhole = (name: string) => manager.object(`${name}/disk0`).problems.length === 0;
  await cluster.until(() => !isWhole('small'), 10_000, 250);
  await cluster.until(() => isWhole('small'), 250_000, 1000);
  expect(['a', 'b', 'small'].map(isWhole)).toEqual([false, false, true]);
});
