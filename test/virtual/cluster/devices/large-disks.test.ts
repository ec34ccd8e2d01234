// Disks that are larger than a device get stripes, at their creation or later. The guests check every block that they read.

import { expect, it, vi } from 'vitest';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { type Cluster, type ClusterOptions, GiB, MiB } from '../../../support/cluster.ts';
import { slowWrites } from '../../../support/effort.ts';
import { expectWarningsInWhy } from '../../../support/warnings-in-why.ts';
import { drives, overcommitting } from './several-drives.ts';

const mirror = { failuresToTolerate: 1, stripes: 1 };

async function site(options: Partial<ClusterOptions> = {}) {
  const cluster = await overcommitting({
    hosts: 3,
    diskBytes: 64 * MiB,
    devices: drives(4, 128 * MiB),
    writeIntervalMs: slowWrites(200),
    timings: { repairIntervalMs: 500 },
    ...options,
  });
  return helpers(cluster);
}

function helpers(cluster: Cluster) {
  const manager = () => cluster.machine('host-1').manager;
  const object = (name = 'disk0') => manager().object(`web/${name}`);
  /** For each replica, on how many devices it is. */
  const widths = (name?: string) => {
    const { components } = object(name);
    const devicesOf = (at: number) =>
      new Set(components.filter((one) => one.mirror === at).map(({ device }) => device)).size;
    return [...new Set(components.map((one) => one.mirror))].map(devicesOf);
  };
  async function done(begun: Promise<Task>): Promise<Task> {
    let task = await cluster.wait(begun);
    for (; !hasTaskEnded(task); task = await cluster.wait(manager().tasks.get(task.id)))
      await cluster.run(50);
    return task;
  }
  const create = (sizeMiB: number, policy: object = mirror) =>
    cluster.wait(
      manager().createVm({
        name: 'web',
        memoryBytes: 64 * MiB,
        disks: [{ sizeBytes: sizeMiB * MiB }],
        policy: { ...mirror, ...policy },
      }),
    );
  return {
    cluster,
    manager,
    object,
    widths,
    done,
    create,
    run: (sizeMiB: number) => cluster.runWeb({ disks: [{ sizeBytes: sizeMiB * MiB }] }),
    resize: (sizeMiB: number) =>
      done(manager().resizeDisk('web', 'disk0', { sizeBytes: sizeMiB * MiB }, null)),
    hasWidth: (width: number, withinMs = 30_000) =>
      cluster.until(() => widths().join() === `${width},${width}`, withinMs, 100),
    tooLarge: () =>
      manager()
        .status()
        .warnings.filter(({ code }) => code === 'disk-too-large'),
  };
}

it.each([
  [120, {}, 1],
  [160, {}, 2],
  [160, { stripes: 3 }, 3],
])('gives %d MiB with the policy %j %d stripes, and leaves it so', async (size, policy, width) => {
  const { cluster, create, widths, object, tooLarge } = await site();
  expect((await create(size, policy)).warning).toBeUndefined();
  const { components } = object();
  expect(widths()).toEqual([width, width]);
  await cluster.run(3000);
  expect(object()).toMatchObject({ components, problems: [], policy: { ...mirror, ...policy } });
  expect(tooLarge()).toEqual([]);
});

it('warns at once of a disk that could never be filled', async () => {
  const { cluster, create, widths, tooLarge, resize } = await site();
  const text = /^web\/disk0 can never be filled: it has 600 MiB, .* stripes have room for 486/;
  expect((await create(600)).warning).toMatch(text);
  expect(widths()).toEqual([4, 4]);
  expect(tooLarge()).toMatchObject([{ text: expect.stringMatching(text) }]);
  expect(await expectWarningsInWhy(cluster)).toContain('disk-too-large');
  expect((await resize(700)).warning).toContain('it has 700 MiB');
  expect((await resize(5000)).error?.code).toBe('no-capacity');
});

it('judges a disk with a snapshot by its own size, and not by that of its layer', async () => {
  const { create, manager, done, resize, object, tooLarge } = await site();
  await create(600);
  await done(manager().snapshots.create('web', { name: 'one' }, null));
  await resize(700);
  await done(manager().snapshots.revert('web', 'one', false, null));
  const layer = manager().vm('web').spec.disks.at(-1)!;
  expect(object(layer.name).sizeBytes).toBeGreaterThan(700 * MiB);
  expect(tooLarge()).toMatchObject([{ text: expect.stringContaining('it has 600 MiB') }]);
});

it('restripes the disk of a running guest that grows, also twice in a row', async () => {
  const { cluster, run, resize, hasWidth, object, tooLarge } = await site();
  await run(8);
  const { disk } = cluster.machine('host-2').virtual.device('d1');
  disk.slowerByMs = 100;
  expect(await resize(160)).toMatchObject({ error: null });
  await cluster.until(() => object().next.length > 0, 10_000, 5);
  const second = await resize(300); // beyond the overcommit ratio of one device
  expect([second.error, second.warning, tooLarge()]).toEqual([null, undefined, []]);
  expect(cluster.log.join('\n')).toContain('the disk grows');
  disk.slowerByMs = 0;
  await hasWidth(3);
  const writes = cluster.writes('web');
  await cluster.run(2000);
  expect(cluster.writes('web')).toBeGreaterThan(writes);
  expect([cluster.boots('web'), object().problems]).toEqual([1, []]);
});

it('restripes the disk of a stopped VM, and keeps the stripes under a new policy', async () => {
  const { cluster, manager, create, resize, hasWidth, object } = await site();
  await create(8);
  await resize(160);
  await hasWidth(2);
  const { components } = object();
  await cluster.wait(manager().setDiskPolicy('web', 'disk0', { ...mirror, replicas: 3 }));
  await cluster.until(() => object().inSync.length === 6, 60_000);
  expect(object().components.slice(0, 4)).toEqual(components);
});

it('stripes the layers of snapshots, a clone, and the base after the last merge', async () => {
  const { cluster, manager, run, done, resize, widths, hasWidth, tooLarge } = await site();
  await run(8);
  const snapshot = (name: string) => done(manager().snapshots.create('web', { name }, null));
  expect((await snapshot('one')).error).toBeNull();
  expect((await resize(160)).error).toBeNull();
  const layers = () =>
    manager()
      .objects({ vm: 'web' })
      .filter(({ sizeBytes }) => sizeBytes >= 160 * MiB)
      .map(({ components }) => components.length);
  await cluster.until(() => layers().join() === '4', 30_000);
  expect((await snapshot('two')).error).toBeNull();
  expect([widths(), layers(), tooLarge()]).toEqual([[1, 1], [4, 4], []]);

  const clone = await done(manager().cloneVm('web', { name: 'copy' }, null));
  expect([clone.error, manager().object('copy/disk0').components.length]).toEqual([null, 4]);
  for (const name of ['two', 'one'])
    expect((await done(manager().snapshots.remove('web', name, null, true))).error).toBeNull();
  await hasWidth(2);
  expect(cluster.boots('web')).toBe(1);
});

it('restripes while the witness is down, and waits for a host with a replica', async () => {
  const { cluster, run, resize, hasWidth, widths, object } = await site();
  await run(8);
  const hosts = object().components.map(({ host }) => host);
  expect(hosts).toEqual(['host-1', 'host-2']);
  cluster.machine('host-3').crash();
  await cluster.run(5000);
  await resize(160);
  await hasWidth(2);
  await cluster.machine('host-3').boot();
  await cluster.run(3000);
  cluster.machine('host-2').crash();
  await cluster.run(5000);
  expect(await resize(300)).toMatchObject({ error: null });
  await cluster.run(5000);
  expect(widths()).toEqual([2, 2]);
  await cluster.machine('host-2').boot();
  await hasWidth(3);
});

it('moves a disk to a larger device of its host instead of striping it', async () => {
  const devices = [
    ...drives(1, 128 * MiB),
    { name: 'big', class: 'fast', diskBytes: GiB } as const,
  ];
  const { cluster, manager, run, resize, object } = await site({ devices });
  const each = (change: (host: string) => Promise<unknown>) =>
    cluster.wait(Promise.all(cluster.machines.map(({ name }) => change(name))));
  await each((host) => manager().deviceDrains.start(host, 'big'));
  await cluster.run(1000);
  await run(8);
  await each((host) => manager().deviceDrains.cancel(host, 'big'));
  await cluster.run(1000);
  const places = () => object().components.map(({ device }) => device);
  expect(places()).toEqual(['d0', 'd0']);
  expect((await resize(500)).error).toBeNull();
  await cluster.until(() => places().join() === 'big,big', 30_000);
});

it('frees a guest that waits for space, if its data fits on no single device', async () => {
  const { cluster, run, hasWidth, widths, object } = await site({ devices: drives(5, 32 * MiB) });
  await run(8);
  const holders = object().components.map(({ host, device }) =>
    cluster.machine(host).virtual.device(device ?? ''),
  );
  const others = cluster.machines.flatMap(({ virtual }) => virtual.devices);
  const used = others.map(({ disk }) => vi.spyOn(disk, 'usedBytes', 'get'));
  cluster.hideHoles(); // so that all 8 MiB count as data
  for (const one of used) one.mockReturnValue(31 * MiB);
  for (const { disk } of holders) disk.isFull = true;
  cluster.workload.blocks = 1024; // the guest writes where it has not yet
  await cluster.until(() => object().inSync.length === 1, 30_000);
  const writes = cluster.writes('web');
  await cluster.run(3000);
  expect(cluster.writes('web')).toBe(writes);

  for (const one of used) one.mockReturnValue(24 * MiB);
  // The first attempt fails on the devices that the second needs.
  await cluster.until(() => object().next.length > 0, 60_000, 5);
  for (const { disk } of others) disk.isFull = true;
  await cluster.until(() => object().next.length === 0, 10_000);
  for (const device of others) device.disk.isFull = holders.includes(device);
  await hasWidth(2, 120_000);
  await cluster.run(3000);
  expect([widths(), object().problems]).toEqual([[2, 2], []]);
  expect(cluster.writes('web')).toBeGreaterThan(writes + 2);
});
