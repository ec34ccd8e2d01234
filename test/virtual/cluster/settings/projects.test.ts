// Quotas and grants under concurrent requests, failures and partitions.

import { expect, it } from 'vitest';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster } from '../../../support/cluster.ts';

const MiB = 2 ** 20;
const vm = { project: 'shop', memoryBytes: 96 * MiB, disks: [{ sizeBytes: 4 * MiB }] };

async function withQuota(quota: object, seed = 1) {
  const cluster = await Cluster.started({ hosts: 3, seed });
  cluster.workload.intervalMs = 5000;
  const at = (number: number) => cluster.machine(`host-${number}`).manager;
  await cluster.wait(at(1).projects.create('shop', { quota }));
  return { cluster, at };
}

it.each([1, 2, 3])(
  'fills a quota exactly when all hosts are asked at once (seed %i)',
  async (seed) => {
    const { cluster, at } = await withQuota({ cpus: 4 }, seed);
    const creations = Array.from({ length: 12 }, (_, n) =>
      at(1 + (n % 3)).createVm({ ...vm, name: `vm${n}` }),
    );
    const ends = await cluster.wait(Promise.allSettled(creations));
    expect(ends.flatMap((end) => (end.status === 'rejected' ? end.reason.code : []))).toEqual(
      Array(8).fill('quota-exceeded'),
    );
    await cluster.wait(at(1).projects.change('shop', { quota: { cpus: 6 } }));
    await cluster.wait(
      Promise.allSettled(
        at(1)
          .vms()
          .map(({ id }, n) => at(1 + (n % 3)).changeVm(id, { cpus: 2 })),
      ),
    );
    await cluster.run(1000);
    expect(at(2).projects.show('shop').used.cpus).toBe(6);
  },
);

it('holds the quota on each path that grows, and lets a failover pass', async () => {
  const { cluster, at } = await withQuota({ diskBytes: 8 * MiB });
  const manager = at(1);
  const done = async (task: Promise<Task>) => manager.tasks.resultOf(await task);
  const { project: _, ...unowned } = vm;
  await cluster.wait(manager.createVm({ ...unowned, name: 'other' }));
  await cluster.wait(manager.createVm({ ...vm, name: 'web', cpus: 2 }));
  await cluster.wait(done(manager.snapshots.create('web', { name: 'large' }, null)));
  expect(manager.projects.show('shop').used.diskBytes).toBe(8 * MiB);
  await cluster.wait(manager.projects.change('shop', { quota: { cpus: 0, memoryBytes: 0 } }));
  await cluster.wait(manager.changeVm('web', { cpus: 1 }));
  for (const grow of [
    () => manager.changeVm('web', { memoryBytes: 128 * MiB }),
    () => manager.changeVm('other', { project: 'shop' }),
    () => manager.importVm({ ...vm, name: 'imported' }),
    () => manager.importDisk('web', { sizeBytes: MiB }, null),
    () => done(manager.cloneVm('web', { name: 'copy' }, null)),
    () => done(manager.addDisk('web', { sizeBytes: MiB }, null)),
    () => done(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null)),
    () => done(manager.snapshots.create('web', {}, null)),
    () => done(manager.snapshots.revert('web', 'large', false, null)),
  ]) {
    await expect(cluster.wait<unknown>(grow())).rejects.toMatchObject({
      code: 'quota-exceeded',
    });
  }
  await cluster.wait(manager.startVm('web', { on: cluster.machine('host-3').name }));
  await cluster.run(3000);
  cluster.machine('host-3').crash();
  await cluster.until(() => cluster.running('web').length === 1, 60_000);
  await cluster.wait(manager.projects.change('shop', { quota: { cpus: 2 } }));
  expect((await cluster.wait(manager.changeVm('web', { cpus: 2 }))).spec.cpus).toBe(2);
});

it('keeps a grant revoked that another partition has changed', async () => {
  const { cluster, at } = await withQuota({});
  const group = { kind: 'group', subject: 'devs' } as const;
  await cluster.wait(at(1).projects.grant('shop', group, 'viewer'));
  cluster.world.isolate('both', 'host-1');
  await cluster.wait(at(1).projects.grant('shop', group, null));
  for (const role of ['viewer', 'operator'] as const)
    await cluster.wait(at(2).projects.grant('shop', group, role));
  cluster.world.heal('both');
  await cluster.run(5000);
  expect(at(2).projects.show('shop').grants).toEqual([]);
});
