// A policy that gives each of the three voters a replica.

import { expect, it } from 'vitest';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';

const triple = { failuresToTolerate: 1, replicas: 3, stripes: 1 };
const all = 'host-1,host-2,host-3';

async function running(options: ClusterOptions, policy: object = {}) {
  const cluster = await Cluster.started({ writeIntervalMs: 500, ...options });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(
    cluster.machine('host-2').manager.policies.create('triple', { ...triple, ...policy }),
  );
  await cluster.run(500);
  await cluster.runWeb({ disks: [{ sizeBytes: 2 * MiB, policy: 'triple' }] });
  const disks = () => manager.vm('web').spec.disks.map(({ name }) => manager.object(`web/${name}`));
  const settlesOn = (hosts: string) =>
    cluster.until(
      () =>
        disks().every(
          ({ components, problems }) =>
            problems.length === 0 &&
            components
              .map(({ host }) => host)
              .sort()
              .join() === hosts,
        ),
      60_000,
    );
  return { cluster, manager, disks, settlesOn };
}

it('is kept by a snapshot with a host down, and can be lowered and raised', async () => {
  const { cluster, manager, disks, settlesOn } = await running({ hosts: 4, witnesses: ['host-4'] });
  await settlesOn(all);
  cluster.machine('host-3').crash();
  await cluster.run(6000);
  const another = manager.createVm({
    name: 'db',
    memoryBytes: 96 * MiB,
    disks: [{ sizeBytes: MiB, policy: triple }],
  });
  await expect(cluster.wait(another)).rejects.toThrow(
    'needs 3 hosts for its replicas; only host-1, host-2',
  );
  await cluster.wait(manager.snapshots.create('web', { name: 'a' }, null));
  await cluster.run(5000);
  expect(disks().map(({ policy }) => policy)).toEqual([triple, triple]);
  expect(disks()[1]?.problems.join()).toContain('2 of the 3 complete replicas');
  await cluster.machine('host-3').boot();
  await settlesOn(all);

  await cluster.wait(manager.setDiskPolicy('web', 'disk0', 'mirror'));
  await settlesOn('host-1,host-2');
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', 'triple'));
  await settlesOn(all);
});

it('moves a replica with its vote off an evacuated host, and rebuilds that of a removed one', async () => {
  const { cluster, manager, disks, settlesOn } = await running({ hosts: 4 });
  await cluster.wait(manager.maintenance.set('host-2', { on: true, evacuateData: true }));
  await settlesOn('host-1,host-3,host-4');
  await cluster.until(
    () => disks()[0]?.voters.toSorted().join() === 'host-1,host-3,host-4',
    30_000,
  );
  await cluster.wait(manager.maintenance.set('host-2', { on: false }));
  cluster.machine('host-4').crash();
  await cluster.run(6000);
  await cluster.wait(manager.removeHost('host-4'));
  await settlesOn(all);
});

it('keeps the guest running when two data devices are lost at once', async () => {
  const devices = [{ name: 'ssd', class: 'fast', diskBytes: 1024 * MiB }] as const;
  const { cluster, manager } = await running({ hosts: 3, devices }, { deviceClass: 'fast' });
  for (const host of ['host-1', 'host-2'])
    cluster.machine(host).virtual.device('ssd').disk.isFailed = true;
  await cluster.run(6000);
  const before = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > before + 3, 10_000);
  expect(cluster.boots('web')).toBe(1);
  expect(manager.vm('web').redundancy?.text).toBe(
    'disk0 has 1 of 3 copies; losing host-3 would lose its data',
  );
});

it('takes a snapshot while one data device is lost', async () => {
  const devices = [{ name: 'ssd', class: 'fast', diskBytes: 1024 * MiB }] as const;
  const { cluster, manager, disks } = await running({ hosts: 3, devices }, { deviceClass: 'fast' });
  cluster.machine('host-3').virtual.device('ssd').disk.isFailed = true;
  await cluster.run(6000);
  await cluster.wait(manager.snapshots.create('web', { name: 'a' }, null));
  await cluster.run(5000);
  expect(disks()[1]?.voters).toHaveLength(3);
  expect(disks()[1]?.problems.join()).toContain('2 of the 3 complete replicas');
});

it('refuses more replicas than voters', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const { policies } = cluster.machine('host-1').manager;
  const create = (replicas: number) =>
    cluster.wait(policies.create('some', { ...triple, replicas }));
  await expect(create(4)).rejects.toThrow('replicas: expected 2 to 3');
  expect(await create(2)).toMatchObject({ replicas: 2 });
});
