// Thin disks that exceed the free space, or the largest file of a device. Each host has 64 GiB.

import { expect, it, vi } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { defaultThresholds } from '../../../../src/storage/devices/fullness.ts';
import { Cluster, GiB, MiB } from '../../../support/cluster.ts';

const pinned = ['host-1', 'host-2', 'host-3'];

async function withRatio(ratio: number, isStrict: boolean, hosts = 3) {
  const cluster = new Cluster({ hosts, timings: { repairDelayMs: 10_000 } });
  for (const { virtual } of cluster.machines) {
    virtual.hostOptions = {
      thresholds: { ...defaultThresholds, overcommit: { ratio, isStrict } },
    };
  }
  await cluster.start();
  const create = (name: string, sizes: number[], more = {}) =>
    cluster.makeWeb({ name, disks: sizes.map((size) => ({ sizeBytes: size * GiB })), ...more });
  return { cluster, create, manager: cluster.machine('host-1').manager };
}

it('a thin disk may exceed the free space up to the ratio, and a thick one may not', async () => {
  const { create, manager } = await withRatio(3, false);
  const thick = { policy: { failuresToTolerate: 1, stripes: 1, thick: true } };
  await expect(create('thick', [70], thick)).rejects.toMatchObject({ code: 'no-capacity' });
  await create('two', [70, 70]);
  await expect(create('third', [70])).rejects.toMatchObject({ code: 'no-capacity' });
  await create('fits', [60]);
  expect(manager.hosts()[0]?.devices[0]).toMatchObject({
    provisionedBytes: 200 * GiB,
    overcommitRatio: 3,
  });
});

it('a configured ratio also limits disks that fit into the free space', async () => {
  const { create } = await withRatio(1.5, true);
  await create('one', [50]);
  await expect(create('two', [50])).rejects.toThrow('46 GiB, with capacity.overcommitRatio 1.5');
  await create('two', [46]);
});

it.each([
  { westGiB: 64, usedGiB: 30, sites: ['east', 'west'] },
  { westGiB: 30, usedGiB: 0, sites: ['east', 'east'] },
])('a new thin disk is overcommitted to reach a site where it could be filled: %j', async (row) => {
  const sites = ['east', 'east', 'west'];
  const cluster = new Cluster({ hosts: 3, sites });
  for (const { virtual } of cluster.machines)
    virtual.hostOptions = {
      thresholds: { ...defaultThresholds, overcommit: { ratio: 2, isStrict: false } },
    };
  const { disk } = cluster.machine('host-3');
  disk.capacityBytes = row.westGiB * GiB;
  vi.spyOn(disk, 'usedBytes', 'get').mockReturnValue(row.usedGiB * GiB);
  await cluster.start();
  const { manager } = cluster.machine('host-1');
  const disks = [{ sizeBytes: 40 * GiB }];
  await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }));
  await cluster.run(1000);
  const holders = manager.hosts();
  const used = sites.filter((_, at) => (holders[at]?.devices[0]?.provisionedBytes ?? 0) > 0);
  expect(used).toEqual(row.sites);
});

it('an import is overcommitted up to the ratio', async () => {
  const { cluster, manager } = await withRatio(2, false);
  const begin = (name: string) =>
    cluster.wait(
      manager.importVm({ name, memoryBytes: GiB / 8, disks: [{ sizeBytes: 100 * GiB }] }),
    );
  const work = await begin('web');
  work.finish();
  await cluster.wait(work.done);
  await expect(begin('db')).rejects.toMatchObject({ code: 'no-capacity' });
});

it('a recovery needs room only for the data, also of a disk that once fitted', async () => {
  const { cluster, create } = await withRatio(10, false);
  await create('fitted', [50]);
  await create('larger', [700], { isCopy: true });
  const { manager, disk } = cluster.machine('host-2');
  disk.capacityBytes = 40 * GiB;
  for (const host of ['host-1', 'host-3']) cluster.machine(host).crash();
  await cluster.run(8000);
  const recover = (vm: string) =>
    cluster.wait(manager.recoverVm(vm, { name: `${vm}2`, acceptDataLoss: true }));
  expect((await recover('fitted')).disks).toMatchObject([{ state: 'current' }]);
  expect((await recover('larger')).disks).toMatchObject([{ state: 'current' }]);
});

it('a full device is not overcommitted', async () => {
  const { cluster, create } = await withRatio(1e6, false);
  for (const { disk } of cluster.machines) disk.capacityBytes = disk.usedBytes * 1.02;
  await cluster.run(1000);
  await expect(create('web', [1])).rejects.toMatchObject({ code: 'no-capacity' });
});

it.each([1.5, 3])(
  'a restored disk of %d times a device is rebuilt at a default ratio of 2',
  async (times) => {
    const { cluster, manager } = await withRatio(2, false, 4);
    for (const { disk } of cluster.machines) disk.capacityBytes = GiB / 32;
    await cluster.run(1000);
    await cluster.runWeb({ disks: [{ sizeBytes: (times * GiB) / 32 }], isCopy: true });
    cluster.machine('host-2').crash();
    await cluster.run(5000);
    await cluster.until(() => manager.objects({ problems: true }).length === 0, 60_000);
    expect(manager.object('web/disk0').components.map(({ host }) => host)).not.toContain(pinned[1]);
  },
);

it('a VM that was restored beyond the default ratio can have a snapshot', async () => {
  const { cluster, create, manager } = await withRatio(2, false);
  await create('web', [200], { isCopy: true });
  const task = await cluster.wait(manager.snapshots.create('web', { name: 'one' }, null));
  await cluster.wait(manager.tasks.resultOf(task));
  expect(manager.vm('web').spec.snapshots).toMatchObject([{ name: 'one' }]);
});

/** An open disk of 200 GiB with 12 MiB of data, which has just lost its replica on host-2. */
async function degraded(capacitiesMiB: Record<string, number>, dataMiB = 12) {
  const { cluster, create, manager } = await withRatio(2, false, 4);
  await create('web', [200], { isCopy: true });
  const socket = '/s/web.sock';
  await cluster.wait(
    manager.serveDisk('web', { disk: 'disk0', socket, readOnly: false, onEnded() {} }),
  );
  const { streams } = cluster.machine('host-1').virtual;
  const client = new NbdClient(cluster.world.time, streams, socket, { receive: (call) => call() });
  for (let at = 0; at < dataMiB; at += 1) {
    const data = new Uint8Array(MiB).fill(7);
    await cluster.wait(new Promise((done) => client.write(at * GiB, data, true, done)));
  }
  for (const [host, size] of Object.entries(capacitiesMiB))
    cluster.machine(host).disk.capacityBytes = size * MiB;
  cluster.machine('host-2').crash();
  await cluster.run(5000);
  return {
    cluster,
    hosts: () => manager.object('web/disk0').components.map(({ host }) => host),
    repaired: () => cluster.until(() => manager.objects({ problems: true }).length === 0, 200_000),
  };
}

it('a rebuild waits for a device that has room for the data', async () => {
  const { cluster, hosts, repaired } = await degraded({ 'host-3': 10, 'host-4': 10 });
  await cluster.until(() => cluster.log.some((line) => /it needs 1\d.* MiB on/.test(line)), 60_000);
  expect(hosts()).toEqual(['host-1', 'host-2']);
  cluster.machine('host-3').disk.capacityBytes = 30 * MiB;
  await repaired();
  expect(hosts()).toEqual(['host-1', 'host-3']);
});

it('a rebuild stops while its device is beyond the limit', async () => {
  const { cluster, repaired } = await degraded({ 'host-3': 10, 'host-4': 1000 }, 64);
  const { disk } = cluster.machine('host-4');
  disk.slowerByMs = 300;
  await cluster.until(() => disk.usedBytes > 2 * MiB, 60_000, 10);
  const used = vi.spyOn(disk, 'usedBytes', 'get').mockReturnValue(960 * MiB);
  await cluster.run(90_000);
  used.mockRestore();
  expect(disk.usedBytes).toBeLessThan(50 * MiB);
  disk.slowerByMs = 0;
  await repaired();
});

it('a disk that is too large for one file is refused with the policy that stripes it', async () => {
  const { cluster, create, manager } = await withRatio(1000, false);
  cluster.machine('host-2').disk.fault = ({ kind, file }) =>
    kind === 'resize' && file.endsWith('.data')
      ? new DiskError('failed', 'file too large', { cause: { code: 'EFBIG' } })
      : null;
  await expect(create('web', [32 * 1024])).rejects.toMatchObject({
    message: expect.stringMatching(
      /disk0 is too large for 1 stripe: .* on host-2 cannot hold 32 TiB/,
    ),
    hint: expect.stringContaining('--failures-to-tolerate 1 --stripes 3'),
  });
  expect(manager.vms()).toEqual([]);
});
