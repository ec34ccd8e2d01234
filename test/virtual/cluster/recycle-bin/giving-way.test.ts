// The recycle bin gives way where there really is no room, and nowhere else.

import { expect, it, onTestFinished, vi } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { binLimits } from '../../../../src/model/storage/recycle-bin.ts';
import { AttachedDisk } from '../../../../src/simulator/world/disk/attached-disk.ts';
import { BinItems } from '../../../../src/storage/bin/items.ts';
import { defaultThresholds } from '../../../../src/storage/devices/fullness.ts';
import { Retirement } from '../../../../src/storage/repair/retired/retirement.ts';
import { Cluster, fastDevices, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';
import { takeSpace } from '../../../support/taken-space.ts';
import { onCeph } from '../ceph/web-on-ceph.ts';
import { overcommitting } from '../devices/several-drives.ts';
import { webWithSnapshots } from '../snapshots/web-with-snapshots.ts';
import { binOf } from './bin.ts';

const thick = { failuresToTolerate: 1, stripes: 1, replicas: 3, thick: true } as const;

/** Each device has 100 MiB. */
async function withItems(...items: (readonly [name: string, mib: number, project?: string])[]) {
  const cluster = await Cluster.started({ hosts: 3, diskBytes: 100 * MiB });
  const bin = binOf(cluster);
  await bin.settled(bin.at().projects.create('shop', { policies: ['*'] }));
  for (const [name, mib, project] of items) {
    const disks = [{ sizeBytes: mib * MiB }];
    await cluster.makeWeb({ name, disks, policy: thick, ...(project && { project }) });
    await bin.remove(name);
  }
  return { cluster, bin };
}

it('counts as free, and gives way to a thick disk', async () => {
  const { cluster, bin } = await withItems(['a', 30], ['b', 30]);
  for (const { diskFreeBytes } of bin.at().hosts()) expect(diskFreeBytes).toBeGreaterThan(80 * MiB);
  await cluster.makeWeb({ disks: [{ sizeBytes: 45 * MiB }], policy: thick });
  expect(bin.names()).toEqual(['b']);
});

it('gives way before a guest waits, beginning with the oldest item of the project that holds most', async () => {
  const { cluster, bin } = await withItems(['a', 16], ['b', 16, 'shop'], ['c', 16, 'shop']);
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }], policy: { ...thick, thick: false } });
  const stop = takeSpace(cluster, 'host-1', { bytesPerSecond: MiB });
  let leastBytes = Infinity;
  await cluster.until(() => {
    leastBytes = Math.min(leastBytes, 100 * MiB - cluster.machine('host-1').disk.usedBytes);
    return bin.names().length === 0;
  }, 120_000);
  stop();
  expect(bin.events('bin.gaveWay').map((text) => text.split(' ')[1])).toEqual(['b', 'a', 'c']);
  expect(leastBytes).toBeGreaterThan(2 * MiB);
  expect(bin.events('vm.paused')).toEqual([]);
});

it('neither purges twice nor reports a full device while a file system is slow to free the space', async () => {
  const { cluster, bin } = await withItems(['a', 30], ['b', 30]);
  const { disk } = cluster.machine('host-1');
  const usedBytes = vi.spyOn(disk, 'usedBytes', 'get').mockReturnValue(97 * MiB);
  await cluster.until(() => bin.names().length === 1, 5000);
  await cluster.run(3000);
  const { diskFreeBytes } = bin.at().hosts()[0];
  usedBytes.mockRestore();
  await cluster.run(10_000);
  expect([bin.names(), diskFreeBytes > 60 * MiB]).toEqual([['b'], true]);
});

it('gives way to the rebuild of a replica', async () => {
  const cluster = await Cluster.started({
    hosts: 4,
    diskBytes: 100 * MiB,
    timings: { repairDelayMs: 10_000 },
  });
  const bin = binOf(cluster);
  const [disks, policy] = [[{ sizeBytes: 55 * MiB }], { ...thick, replicas: 2 }];
  await cluster.makeWeb({ disks, policy });
  await cluster.makeWeb({
    name: 'old',
    disks,
    policy,
    hosts: ['host-3', 'host-4', 'host-2'].map(hostId),
  });
  await bin.remove('old');
  cluster.machine('host-1').crash();
  await cluster.run(15_000);
  await cluster.until(() => bin.at().object('web/disk0').problems.length === 0, 120_000);
  expect(bin.names()).toEqual([]);
});

it('does not count towards the overcommitment of a device', async () => {
  const cluster = await overcommitting({ hosts: 3, diskBytes: 100 * MiB });
  const bin = binOf(cluster);
  for (let round = 0; round < 4; round += 1) {
    await cluster.makeWeb({ disks: [{ sizeBytes: 150 * MiB }] });
    await bin.remove();
  }
  expect(bin.names()).toHaveLength(4);
});

it.each([
  ['moves off a drained device', 4, ['web']],
  ['is purged if it cannot leave a drained device', 3, []],
])('%s', async (_, hosts, left) => {
  const cluster = await Cluster.started({
    hosts,
    devices: fastDevices,
    timings: { repairIntervalMs: 500 },
  });
  const bin = binOf(cluster);
  await cluster.run(1000);
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }], policy: { ...fastPolicy, replicas: 3 } });
  await bin.stop();
  await bin.remove();
  await bin.settled(bin.at().deviceDrains.start('host-1', 'nvme', { force: false }));
  await cluster.until(() => bin.events('storage.deviceDrained').length > 0, 90_000);
  await cluster.run(1000);
  expect(bin.names()).toEqual(left);
  if (left.length === 0) return;
  await bin.restore();
  await bin.runs();
});

it('is left behind by a drain and an evacuation while its other voters are away', async () => {
  const cluster = await Cluster.started({
    hosts: 6,
    devices: fastDevices,
    timings: { repairIntervalMs: 500 },
  });
  const bin = binOf(cluster, 'host-4');
  await cluster.run(1000);
  const vm = { disks: [{ sizeBytes: MiB }], policy: fastPolicy };
  await cluster.makeWeb(vm);
  await cluster.makeWeb({ ...vm, name: 'db', hosts: ['host-1', 'host-4', 'host-5'].map(hostId) });
  await bin.remove();
  for (const name of ['host-2', 'host-3']) cluster.machine(name).crash();
  await cluster.run(15_000);
  const { deviceDrains, maintenance } = bin.at();
  await bin.settled(deviceDrains.start('host-1', 'nvme', { force: false }));
  await cluster.until(() => bin.events('storage.deviceDrained').length > 0, 90_000);
  await cluster.run(1000);
  expect(await cluster.wait(deviceDrains.status('host-1', 'nvme'))).toMatchObject({
    state: 'drained',
  });
  await bin.settled(deviceDrains.remove('host-1', 'nvme'));
  await bin.settled(maintenance.set('host-1', { on: true, evacuateData: true }));
  await cluster.run(20_000);
  expect(await cluster.wait(maintenance.status('host-1'))).toMatchObject({ replicas: 0, votes: 0 });

  for (const name of ['host-2', 'host-3']) await cluster.machine(name).boot();
  await cluster.run(10_000);
  await bin.restore();
  await bin.runs();
});

it('gives way under a configured capacity', async () => {
  const cluster = new Cluster({ hosts: 3, diskBytes: GiB });
  for (const { virtual } of cluster.machines) {
    virtual.hostOptions = { ...virtual.hostOptions, capacityBytes: 100 * MiB };
    virtual.powerOn();
  }
  await cluster.run(8000);
  const bin = binOf(cluster);
  const policy = { ...thick, thick: false };
  for (const name of ['a', 'b', 'c']) {
    await cluster.makeWeb({ name, disks: [{ sizeBytes: 40 * MiB }], policy });
    await bin.remove(name);
  }
  expect(bin.names().toSorted()).toEqual(['b', 'c']);
});

it('does not hold up an evacuation, and is lost with a host only by force', async () => {
  const cluster = await Cluster.started({ hosts: 3, diskBytes: GiB });
  const bin = binOf(cluster);
  const disks = [{ sizeBytes: MiB }];
  await cluster.makeWeb({ disks });
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({ name: 'lone', disks, policy, hosts: [hostId('host-1')] });
  for (const name of ['web', 'lone']) await bin.remove(name);
  const { maintenance } = bin.at();
  await bin.settled(maintenance.set('host-3', { on: true, evacuateData: true }));
  await cluster.run(60_000);
  expect(await cluster.wait(maintenance.status('host-3'))).toMatchObject({ replicas: 0, votes: 0 });
  expect(bin.names()).toContain('lone');

  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  await expect(bin.settled(bin.at().removeHost('host-1'))).rejects.toThrow(
    'VM lone in the recycle bin',
  );
  await bin.settled(bin.at().removeHost('host-1', { force: true }));
  await expect(bin.restore('lone')).rejects.toMatchObject({ code: 'inaccessible' });
  await bin.settled(bin.at().bin.purge('lone'));
  expect(bin.names()).not.toContain('lone');
});

it('purges a removed disk for the space of a thick one, and leaves its VM alone', async () => {
  const cluster = await Cluster.started({ hosts: 3, diskBytes: 100 * MiB });
  const bin = binOf(cluster);
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const policy = { ...thick, replicas: 3 };
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }, { sizeBytes: 60 * MiB }], policy });
  await bin.settled(bin.at().removeDisk('web', 'disk1', null));
  await cluster.run(3000);
  expect(bin.names()).toEqual(['web/disk1']);
  await cluster.makeWeb({ name: 'new', disks: [{ sizeBytes: 60 * MiB }], policy });
  expect([bin.names(), bin.events('bin.gaveWay').length]).toEqual([[], 1]);
  await bin.runs();
});

it('purges a removed disk that cannot leave a drained device', async () => {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  const bin = binOf(cluster);
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await cluster.run(1000);
  const stuck = { sizeBytes: MiB, policy: { ...fastPolicy, replicas: 3 } };
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }, stuck] });
  await bin.settled(bin.at().removeDisk('web', 'disk1', null));
  await bin.settled(bin.at().deviceDrains.start('host-1', 'nvme', { force: false }));
  await cluster.until(() => bin.events('storage.deviceDrained').length > 0, 90_000);
  expect(bin.names()).toEqual([]);
});

it('frees the space of an item that went with its snapshot, while the merge goes on', async () => {
  const web = await webWithSnapshots(true, {}, undefined, {
    diskBytes: 200 * MiB,
    forcesQcow2: true,
  });
  const { cluster, owner } = web;
  const large = { sizeBytes: 120 * MiB, policy: thick };
  await web.create('one');
  await web.done(owner.manager.addDisk('web', large, null));
  await web.revert('one');
  await cluster.run(2000);
  const [{ layers }] = owner.virtual.guests.values();
  const seenBy = layers.seenBy.bind(layers);
  const mergeProgress = async () => ({ copiedBytes: 0, totalBytes: 1, isReady: false });
  layers.seenBy = (daemon) => Object.assign(seenBy(daemon), { mergeProgress });
  await cluster.wait(web.snapshots().remove('web', 'one', null, true));
  await cluster.run(2000);
  await cluster.makeWeb({ name: 'new', disks: [large] });
  expect(web.listed()).toEqual(['one removing']);
});

it('frees the devices of a VM that also has an image, while Ceph is down', async () => {
  const cluster = await Cluster.started({ hosts: 3, ceph: true, diskBytes: 100 * MiB });
  await cluster.addCeph();
  const bin = binOf(cluster);
  const large = { sizeBytes: 60 * MiB, policy: thick, storage: 'builtin' };
  await cluster.makeWeb({ disks: [large, onCeph] });
  await bin.remove();
  const { rados, images } = cluster.world.ceph;
  for (const { name } of cluster.machines) rados.cut(name);
  await cluster.run(30_000);
  await cluster.makeWeb({ name: 'new', disks: [large] });
  for (const { name } of cluster.machines) rados.reconnect(name);
  await cluster.until(() => images.size + bin.names().length === 0, 120_000);
});

it('gives way before a guest waits, also while other purges wait for Ceph', async () => {
  const cluster = await Cluster.started({ hosts: 3, ceph: true, diskBytes: 100 * MiB });
  await cluster.addCeph();
  const bin = binOf(cluster);
  const disk = (mib) => ({ sizeBytes: mib * MiB, policy: thick, storage: 'builtin' });
  for (const name of ['a', 'b', 'c', 'd']) {
    await cluster.makeWeb({ name, disks: [disk(2), onCeph] });
    await bin.remove(name);
  }
  await cluster.makeWeb({ name: 'big', disks: [disk(70)] });
  await bin.remove('big');
  const { rados } = cluster.world.ceph;
  for (const { name } of cluster.machines) rados.cut(name);
  await cluster.run(30_000);
  takeSpace(cluster, 'host-1', { bytesPerSecond: MiB });
  let leastBytes = Infinity;
  await cluster.until(() => {
    leastBytes = Math.min(leastBytes, 100 * MiB - cluster.machine('host-1').disk.usedBytes);
    return !bin.names().includes('big');
  }, 200_000);
  expect(leastBytes).toBeGreaterThan(2 * MiB);
});

it('keeps an item that has a place, however long its move takes', async () => {
  const cluster = await Cluster.started({
    hosts: 4,
    devices: fastDevices,
    timings: { repairIntervalMs: 500 },
  });
  const bin = binOf(cluster);
  await cluster.run(1000);
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }], policy: { ...fastPolicy, replicas: 3 } });
  await bin.stop();
  await bin.remove();
  const verification = vi.spyOn(Retirement.prototype, 'review').mockResolvedValue();
  onTestFinished(() => verification.mockRestore());
  await bin.settled(bin.at().deviceDrains.start('host-1', 'nvme', { force: false }));
  await cluster.run(60_000);
  expect([bin.names(), bin.events('storage.deviceDrained')]).toEqual([['web'], []]);
  expect(cluster.ledger.disks()).toMatchObject([{ retired: [{ host: 'host-1' }] }]);
});

it('keeps an item whose only other place is on a host that is away, and says so', async () => {
  const cluster = await Cluster.started({
    hosts: 4,
    devices: fastDevices,
    timings: { repairIntervalMs: 500 },
  });
  const bin = binOf(cluster);
  await cluster.run(1000);
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }], policy: { ...fastPolicy, replicas: 3 } });
  await bin.remove();
  cluster.machine('host-4').crash();
  await cluster.run(10_000);
  const { deviceDrains } = bin.at();
  await bin.settled(deviceDrains.start('host-1', 'nvme', { force: true }));
  await cluster.run(60_000);
  expect((await cluster.wait(deviceDrains.status('host-1', 'nvme'))).replicas).toMatchObject([
    { state: 'blocked' },
  ]);
  await cluster.machine('host-4').boot();
  await cluster.until(() => bin.events('storage.deviceDrained').length > 0, 90_000);
  expect(bin.names()).toEqual(['web']);
});

it('frees the disks of an item that are in reach, while another one is away', async () => {
  const cluster = await Cluster.started({ hosts: 3, diskBytes: 100 * MiB });
  const bin = binOf(cluster);
  const policy = { failuresToTolerate: 0, stripes: 1, thick: true };
  const disks = [
    { sizeBytes: MiB },
    { sizeBytes: MiB, policy, required: false },
    { sizeBytes: 60 * MiB, policy },
  ];
  await cluster.makeWeb({
    disks,
    objectHosts: { disk1: [hostId('host-3')], disk2: [hostId('host-1')] },
  });
  await bin.remove();
  cluster.machine('host-3').crash();
  await cluster.run(15_000);
  await cluster.makeWeb({
    name: 'new',
    disks: [{ sizeBytes: 60 * MiB }],
    policy,
    hosts: [hostId('host-1')],
  });
  expect(bin.events('bin.gaveWay')).toHaveLength(1);
});

it('does not give way to its own copy', async () => {
  const { cluster, bin } = await withItems(['old', 55]);
  await cluster.makeWeb({ name: 'rescue', disks: [{ sizeBytes: MiB }], policy: thick });
  const copy = await cluster.wait(
    bin.at().copyDisk('rescue', {}, { binItem: 'old', disk: 'disk0' }, null),
  );
  await expect(bin.settled(bin.at().tasks.resultOf(copy))).rejects.toThrow('Cannot add a disk');
  await cluster.run(80_000);
  expect(bin.names()).toEqual(['old']);
  for (const { diskFreeBytes } of bin.at().hosts()) expect(diskFreeBytes).toBeGreaterThan(80 * MiB);
});

it('refuses a further item when it has the most', async () => {
  const { cluster, bin } = await withItems();
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }] });
  const count = vi.spyOn(BinItems.prototype, 'count', 'get').mockReturnValue(binLimits.maxItems);
  onTestFinished(() => count.mockRestore());
  await expect(bin.remove()).rejects.toThrow('holds 2000 items');
  await bin.settled(bin.at().discardVm('web', { purge: true }));
});

it('comes back only within a configured ratio of overcommitment', async () => {
  const cluster = new Cluster({ hosts: 3, diskBytes: 100 * MiB });
  const thresholds = { ...defaultThresholds, overcommit: { ratio: 1, isStrict: true } };
  for (const { virtual } of cluster.machines)
    virtual.hostOptions = { ...virtual.hostOptions, thresholds };
  await cluster.start();
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  const bin = binOf(cluster);
  const [policy, large] = [{ ...thick, thick: false }, { sizeBytes: 60 * MiB }];
  await cluster.makeWeb({ name: 'old', disks: [large], policy });
  await bin.remove('old');
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }, large], policy });
  await expect(bin.restore('old')).rejects.toThrow('overcommitRatio 1');
  await bin.settled(bin.at().removeDisk('web', 'disk1', null));
  await bin.restore('old');
  await expect(bin.restore('web/disk1')).rejects.toThrow('overcommitRatio 1');
});

it('measures only its own files', async () => {
  const { cluster } = await withItems(['a', 1]);
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }], policy: thick });
  const allocation = vi.spyOn(AttachedDisk.prototype, 'allocation');
  onTestFinished(() => allocation.mockRestore());
  await cluster.run(30_000);
  const measured = await Promise.all(allocation.mock.results.map(({ value }) => value));
  expect(measured.map(({ files }) => files.size)).toContain(1);
});
