// The pages that are read before a cluster takes real work.

import { expect, it } from 'vitest';
import { GiB } from '../../support/cluster.ts';
import { manual } from './manual.ts';

it('operating/checklist.md', async () => {
  const { prepare, next } = await manual('operating/checklist.md');
  await prepare('vm create web --memory 2G --disk size=1G');
  await prepare('vm start web');
  await next('cluster admission');
});

it('operating/sizing.md', async () => {
  const hosts = { hosts: 4, memoryBytes: Math.floor(0.9 * 96 * GiB), diskBytes: 2048 * GiB };
  const { cluster, manager, json, prepare, rest } = await manual('operating/sizing.md', hosts);
  // Only on a host with QEMU does a VM take more than its guest's memory.
  for (const { virtual } of cluster.machines)
    virtual.capabilities = { ...virtual.capabilities, accelerator: 'kvm' };
  await cluster.run(2000);
  const add = async (number: number, sizeBytes: number) => {
    const disks = [{ sizeBytes }];
    await manager.createVm({ name: `vm${number}`, cpus: 4, memoryBytes: 16 * GiB, disks });
    await manager.startVm(`vm${number}`, {});
  };
  for (let number = 1; number <= 12; number += 1) await add(number, 200 * GiB);
  await rest();

  // The memory is enough for 15 VMs, and they get their replicas back after the loss of a host.
  await prepare('cluster admission --host-failures 1 --action refuse');
  for (const number of [13, 14, 15]) await add(number, GiB);
  await expect(add(16, GiB)).rejects.toMatchObject({ code: 'no-capacity' });

  cluster.machine('h4').crash();
  await cluster.run(12_000);
  await prepare('host remove h4');
  await cluster.until(() => manager.status().vms.degraded === 0, 120_000, 2000);
  expect((await json('cluster status')).vms).toMatchObject({ running: 15, degraded: 0 });
});

it('operating/io-workers.md', async () => {
  const { cluster, prepare, rest } = await manual('operating/io-workers.md', {
    hosts: 3,
    workers: [2, 0, 0],
  });
  cluster.machine('h1').virtual.threads!.chunkMs = 1000;
  await prepare('vm create db --memory 2G --disk size=1G');
  await prepare('vm start db --on h1');
  await cluster.run(11_000);
  await rest();
});
