// A device that its host knows to be dead is rebuilt without the repair delay. Other faults of devices wait.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, type ClusterOptions, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';

const devices = ['d1', 'd2'].map((name) => ({ name, class: 'fast', diskBytes: GiB }) as const);

/** `web` has replicas on data devices of host-1 and host-2. The repair delay is an hour. */
async function setUp(options: Partial<ClusterOptions> = {}) {
  const cluster = await Cluster.started({ hosts: 3, devices, writeIntervalMs: 2000, ...options });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy });
  const [one, two] = cluster.machines;
  const disk = (name = 'web/disk0') => one.manager.object(name);
  const old = disk().components[1];
  const drives = two.virtual.devices.map((device) => device.disk);
  const isRebuilt = (name?: string) =>
    disk(name).components.every(
      ({ host, device, state }) =>
        state === 'active' && (host !== old.host || device !== old.device),
    );
  const rebuilds = () => cluster.log.filter((line) => line.includes('Rebuilding')).length;
  const drive = two.virtual.device(old.device).disk;
  return { cluster, one, two, disk, drive, drives, isRebuilt, rebuilds };
}

it.each(['running', 'stopped'])(
  'rebuilds the replica of a %s VM within a minute',
  async (state) => {
    const { cluster, one, disk, drive, isRebuilt, rebuilds } = await setUp();
    if (state === 'running') await one.startVm('web');
    drive.isFailed = true;
    await cluster.run(20_000);
    expect(rebuilds()).toBe(0);
    expect(one.manager.status().repair?.waits[0]?.secondsToRebuild).toBeLessThan(20);
    await cluster.until(isRebuilt, 40_000, 1000);
    expect(rebuilds()).toBe(1);
    expect(disk().components.map(({ host }) => host)).toEqual(['host-1', 'host-2']);
    expect(disk().retired).toHaveLength(1);
  },
);

it("rebuilds the saved memory of a running VM's snapshot", async () => {
  const { cluster, one, two } = await setUp();
  await one.startVm('web');
  const task = await cluster.wait(one.manager.snapshots.create('web', { memory: true }, null));
  await cluster.wait(one.manager.tasks.resultOf(task));
  const places = () => one.manager.objects({ vm: 'web' }).flatMap(({ components }) => components);
  const { device } = places().findLast(({ host }) => host === 'host-2');
  two.virtual.device(device).disk.isFailed = true;
  await cluster.run(10_000);
  await cluster.until(() => places().every(({ state }) => state === 'active'), 60_000, 1000);
});

it('rebuilds what was on a dead main device, with its votes', async () => {
  const cluster = await Cluster.started({ hosts: 4, writeIntervalMs: 2000 });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const [one, two] = cluster.machines;
  const state = () => one.manager.vm('web').redundancy.state;
  two.disk.isFailed = true;
  await cluster.until(() => state() === 'degraded', 15_000, 1000);
  await cluster.until(() => state() === 'redundant', 50_000, 1000);
});

it('loses nothing if the source dies during the rebuild, and the dead device comes back', async () => {
  const { cluster, one, drive, rebuilds } = await setUp();
  await one.startVm('web');
  await cluster.run(5000);
  await cluster.wait(one.manager.stopVm('web', { force: true }));
  drive.isFailed = true;
  await cluster.until(() => cluster.points.some(({ at }) => at === 'copy.replaced'), 60_000, 1);
  for (const { disk } of one.virtual.devices) disk.isFailed = true;
  await cluster.run(10_000);
  expect(rebuilds()).toBe(1);
  expect(one.manager.vm('web').redundancy.state).toBe('inaccessible');
  drive.isFailed = false;
  await cluster.until(
    () => one.manager.vm('web').redundancy.state !== 'inaccessible',
    90_000,
    1000,
  );
  // The simulator checks all that the guest reads.
  await one.startVm('web');
  const writes = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > writes, 10_000, 1000);
});

const refuseWrites = ({ kind }: { readonly kind: string }) =>
  ['open', 'read', 'seek'].includes(kind) ? null : new DiskError('failed', 'write-protected');

it('rebuilds the idle replicas of a drive that takes no writes, and still reads it', async () => {
  const { cluster, one, two, drive, isRebuilt } = await setUp();
  // The creation of the disk has ended by then.
  await cluster.run(5000);
  drive.fault = refuseWrites;
  await cluster.until(isRebuilt, 60_000, 1000);
  await cluster.run(20_000);
  const { disks } = await cluster.wait(one.manager.survivors('web'));
  expect(disks[0].components.map(({ problem }) => problem)).toEqual([null, null, null]);
  drive.fault = () => null;
  await cluster.run(11_000);
  const types = two.events
    .map(({ type }) => type)
    .filter((type) => /device(Failed|Back)/.test(type));
  expect(types).toEqual(['storage.deviceFailed', 'storage.deviceBack']);
});

it('recovers a VM from its last copy on a drive that takes no writes', async () => {
  const { cluster, one, two, drive } = await setUp();
  await one.startVm('web');
  await cluster.run(5000);
  await cluster.wait(one.manager.stopVm('web', { force: true }));
  await cluster.run(5000);
  drive.fault = refuseWrites;
  for (const { disk } of one.virtual.devices) disk.isFailed = true;
  await cluster.run(45_000);
  const { disks } = await cluster.wait(one.manager.survivors('web'));
  const source = disks[0].components.find(({ isSource }) => isSource);
  expect(source).toMatchObject({ host: two.name, state: 'current' });
  const wanted = { name: 'web2', acceptDataLoss: true };
  expect((await cluster.wait(one.manager.recoverVm('web', wanted))).vm.name).toBe('web2');
});

it('starts no rebuild when a controller takes all drives of a host for a minute', async () => {
  const { cluster, one, two, disk, drives, rebuilds } = await setUp();
  await one.startVm('web');
  for (const drive of [two.disk, ...drives]) drive.isFailed = true;
  await cluster.run(60_000);
  for (const drive of [two.disk, ...drives]) drive.isFailed = false;
  await cluster.run(60_000);
  expect(rebuilds()).toBe(0);
  expect(disk().components.map(({ state }) => state)).toEqual(['active', 'active']);
});

it('gives a pulled drive five minutes', async () => {
  const { cluster, drive, isRebuilt, rebuilds } = await setUp();
  drive.pull();
  await cluster.run(280_000);
  expect(rebuilds()).toBe(0);
  await cluster.until(isRebuilt, 50_000, 1000);
});

type Fixture = Awaited<ReturnType<typeof setUp>>;

it.each<[string, (it: Fixture) => unknown]>([
  [
    'is not mounted at the start',
    async ({ two, drive }) => {
      two.crash();
      drive.pull();
      await two.boot();
    },
  ],
  [
    'has failed on a host that is silent now',
    async ({ cluster, two, drive }) => {
      drive.isFailed = true;
      await cluster.run(15_000);
      two.crash();
    },
  ],
  [
    'fails on a host in maintenance',
    async ({ cluster, one, drive }) => {
      await cluster.wait(one.host.settings.set('maintenance', { evacuateData: false }, 'host-2'));
      drive.isFailed = true;
    },
  ],
])('waits for the repair delay if the drive %s', async (_, cause) => {
  const fixture = await setUp();
  await cause(fixture);
  await fixture.cluster.run(50_000);
  expect(fixture.rebuilds()).toBe(0);
  expect(fixture.one.manager.status().repair?.waits[0]?.secondsToRebuild).toBeGreaterThan(3500);
});

it('takes neither a full nor a slow drive for dead', async () => {
  const { cluster, one, drive, rebuilds } = await setUp();
  await one.startVm('web');
  drive.isFull = true;
  await cluster.run(45_000);
  Object.assign(drive, { isFull: false, slowerByMs: 20_000 });
  await cluster.run(45_000);
  expect(rebuilds()).toBe(0);
});
