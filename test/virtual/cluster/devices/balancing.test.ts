// Replicas leave devices that fill up, with default settings. The data is really written, to devices of a few dozen MiB.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { sum } from '../../../../src/model/primitives/totals.ts';
import { MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { double, drive, site } from './small-drives.ts';

it('relieves a drive at 90% beside empty ones on request, so that both of its disks can be filled', async () => {
  const { cluster, asked, crowd, open, places } = await site();
  const { diskBalancing } = asked();
  expect(await cluster.wait(diskBalancing.status())).toMatchObject({ isAutomatic: true });
  await cluster.wait(diskBalancing.setAutomatic(false));
  await crowd(['a', 'b'], 20);
  const disks = [await open('a'), await open('b')];
  for (const disk of disks) await cluster.wait(disk.fillTo(14));
  await cluster.run(25_000);
  expect([...places('a'), ...places('b')]).toEqual(['host-1 d1', 'host-1 d1']);
  expect(
    asked()
      .status()
      .warnings.find(({ code }) => code === 'device-full')?.fix,
  ).toContain('holdfast cluster balance --only disks --apply');
  const { moves } = await cluster.wait(diskBalancing.apply());
  expect(moves).toMatchObject([{ fromDevices: ['d1'], reason: 'filling' }]);
  await cluster.run(5000);
  for (const disk of disks) await cluster.wait(disk.fillTo(20));
});

it('lets a guest go on that waits for space on its only replica', async () => {
  const { cluster, asked, crowd, open, places, moves } = await site();
  await cluster.wait(asked().diskBalancing.setAutomatic(false));
  await crowd(['a', 'b'], 20);
  const [a, b] = [await open('a'), await open('b')];
  await cluster.wait(a.fillTo(16));
  const filled = b.fillTo(20);
  await cluster.run(20_000);
  expect(b.writtenMiB).toBeLessThan(17);
  await cluster.wait(asked().diskBalancing.setAutomatic(true));
  await cluster.until(() => b.writtenMiB === 20, 20_000);
  await filled;
  await cluster.wait(a.fillTo(20));
  await cluster.run(10_000);
  expect(places('a')).not.toEqual(places('b'));
  expect(moves()).toEqual([expect.stringContaining('off a device that fills up')]);
});

it('relieves the full drives of both replicas, although the first host is down', async () => {
  const { cluster, asked, crowd, open } = await site({ hosts: 4 });
  await cluster.wait(asked().diskBalancing.setAutomatic(false));
  await crowd(['a', 'b'], 20, {
    policy: double,
    hosts: ['host-2', 'host-3', 'host-4'].map(hostId),
  });
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  const [a, b] = [await open('a'), await open('b')];
  await cluster.wait(a.fillTo(16));
  const filled = b.fillTo(20);
  await cluster.run(10_000);
  expect(b.writtenMiB).toBeLessThan(17);
  await cluster.wait(asked().diskBalancing.setAutomatic(true));
  await cluster.until(() => b.writtenMiB === 20, 15_000, 500);
  await filled;
});

it.each([
  ['is down', 1],
  ['has only full drives', 2],
])('frees a guest on the last copy while the other host %s', async (what, stripes) => {
  const { cluster, crowd, open, places, isSettled } = await site({
    hosts: 3,
    witnesses: ['host-3'],
  });
  await crowd(['a'], 30, { policy: { ...double, stripes } });
  const other = cluster.machine('host-1');
  if (what === 'is down') other.crash();
  else for (const { disk } of [other.virtual, ...other.virtual.devices]) disk.isFull = true;
  await cluster.run(4000);
  const disk = await open('a');
  await cluster.wait(disk.fillTo(1));
  cluster.machine('host-2').virtual.device('d1').disk.isFull = true;
  const filled = disk.fillTo(3);
  await cluster.until(
    () => disk.writtenMiB === 3 && !places('a').includes('host-2 d1'),
    10_000,
    500,
  );
  await filled;
  expect(places('a')).toHaveLength(2 * stripes);
  if (what !== 'is down') return;
  await other.boot();
  await cluster.until(isSettled, 10_000, 500);
});

it('moves replicas of several hosts at once, shows them, and keeps two copies throughout', async () => {
  const { cluster, asked, crowd, open, places, moves, isSettled } = await site({ hosts: 4 });
  await cluster.wait(asked().diskBalancing.setAutomatic(false));
  const on = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));
  await crowd(['a', 'b'], 16, { policy: double, hosts: on(1, 2, 3) });
  await crowd(['c', 'd'], 16, { policy: { ...double, stripes: 2 }, hosts: on(3, 4, 1) });
  const names = ['a', 'b', 'c', 'd'];
  for (const name of names) {
    const disk = await open(name);
    await cluster.wait(disk.fillTo(13));
    await disk.close();
  }
  await cluster.wait(asked().diskBalancing.setAutomatic(true));
  let most: Awaited<ReturnType<ReturnType<typeof asked>['diskBalancing']['moves']>> = [];
  for (const endMs = cluster.now() + 20_000; cluster.now() < endMs; await cluster.run(200)) {
    const now = await cluster.wait(asked().diskBalancing.moves());
    if (now.length > most.length) most = now;
    for (const { redundancy } of asked().vms()) expect(redundancy.tolerates).toBe(1);
  }
  expect(new Set(most.map(({ to }) => to)).size).toBeGreaterThan(1);
  for (const move of most) expect(move).toMatchObject({ fromDevices: ['d1'], reason: 'filling' });
  expect(isSettled()).toBe(true);
  for (const { devices } of asked().hosts())
    for (const { freeBytes } of devices) expect(freeBytes).toBeGreaterThan(8 * MiB);
  const [count, before] = [moves().length, names.map(places)];
  await cluster.run(6000);
  expect([moves().length, names.map(places)]).toEqual([count, before]);
});

it('moves a disk whose data fits on another drive although its size does not', async () => {
  const { cluster, crowd, open, places } = await site({ devices: ['d1', 'd2'].map(drive) });
  const names = ['a', 'b', 'c', 'd'];
  await crowd(names, 26);
  for (const name of names) await cluster.wait((await open(name)).fillTo(7));
  const moved = () => names.filter((name) => places(name).join() === 'host-1 d2');
  await cluster.until(() => moved().length === 2, 20_000, 500);
});

it('moves a replica that has fallen out of sync on a full drive, without the repair delay', async () => {
  const { cluster, crowd, open, places, moves, isSettled } = await site({ hosts: 3 });
  await crowd(['a'], 8, { policy: double, hosts: ['host-1', 'host-2', 'host-3'].map(hostId) });
  const disk = await open('a');
  cluster.machine('host-1').virtual.device('d1').disk.isFull = true;
  await cluster.wait(disk.fillTo(4));
  expect(isSettled()).toBe(false);
  await cluster.until(isSettled, 10_000, 500);
  expect(places('a')).toEqual([expect.stringMatching(/^host-1 d[23]$/), 'host-2 d1']);
  expect(moves()).toHaveLength(1);
});

it.each(['fails', 'fills up'])(
  'gives a move up whose target %s, and takes another',
  async (what) => {
    const { cluster, asked, crowd, open, places, isSettled } = await site();
    await cluster.wait(asked().diskBalancing.setAutomatic(false));
    await crowd(['a', 'b'], 20);
    for (const name of ['a', 'b']) await cluster.wait((await open(name)).fillTo(14));
    await cluster.wait(asked().diskBalancing.setAutomatic(true));
    const all = () => [...places('a'), ...places('b')].sort();
    await cluster.until(() => all().length === 3, 20_000, 1);
    const target = (all()[2] as string).slice(-2);
    const { disk } = cluster.machine('host-1').virtual.device(target);
    if (what === 'fails') disk.pull();
    else disk.isFull = true;
    const other = target === 'd2' ? 'd3' : 'd2';
    await cluster.until(() => all().join() === `host-1 d1,host-1 ${other}` && isSettled(), 60_000);
  },
);

it('empties the system drive, also of images and of the layers and the saved memory of snapshots', async () => {
  const { cluster, asked, moves, isSettled } = await site({
    hosts: 3,
    devices: [{ ...drive('d1'), diskBytes: 4096 * MiB }],
  });
  const { deviceDrains } = asked();
  for (const { name } of cluster.machines) await cluster.wait(deviceDrains.start(name, 'd1', {}));
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.makeWeb({ name: 'stopped', disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.wait(asked().snapshots.create('web', { name: 'one', memory: true }, null));
  await cluster.until(() => asked().objects({}).length === 6, 20_000);
  const image = { name: 'base', kind: 'disk', sizeBytes: MiB, source: 'base' } as const;
  const work = await cluster.wait(asked().images.begin(image));
  work.finish();
  await cluster.wait(work.done);
  await cluster.run(5000);
  const onMain = () =>
    asked()
      .hosts()
      .map(({ devices }) => devices[0]?.components);
  expect(sum(onMain().map((count) => count ?? 0))).toBe(10);
  for (const { name } of cluster.machines) await cluster.wait(deviceDrains.cancel(name, 'd1'));
  await cluster.until(() => onMain().join() === '0,0,0' && isSettled(), 120_000, 500);
  expect(moves()).toEqual(Array(10).fill(expect.stringContaining('off the system drive')));
  expect(cluster.boots('web')).toBe(1);
});

it.each(
  firstOf(2, [
    ['a live migration', 2],
    ['a backup', 1],
    ['a live migration', 1],
    ['a backup', 2],
  ] as const),
)('relieves a drive during %s of a guest with %d stripes', async (what, stripes) => {
  const { cluster, asked, places, isSettled } = await site({ hosts: 3, writeIntervalMs: 100 });
  cluster.hideHoles();
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy: { ...double, stripes } });
  const { virtual } = cluster.machine('host-2');
  const crowded = places('web').find((one) => one.startsWith('host-2')) as string;
  for (const { name, disk } of virtual.devices) {
    if (crowded.endsWith(name)) disk.isFull = true;
    else disk.slowerByMs = 100;
  }
  const isMoving = () => places('web').length > 2 * stripes;
  await cluster.until(isMoving, 10_000, 5);
  const { copies } = cluster.world;
  if (what === 'a backup') {
    const { truth } = cluster.world.vm({ vm: asked().vm('web').id, name: 'web', disks: [] });
    const repository = copies.expectBackup(truth);
    let task = await cluster.wait(asked().createBackup('web', { repository }, null));
    await cluster.run(20);
    task = await cluster.wait(asked().tasks.get(task.id));
    expect([isMoving(), hasTaskEnded(task)]).toEqual([true, false]);
    for (; !hasTaskEnded(task); task = await cluster.wait(asked().tasks.get(task.id)))
      await cluster.run(200);
    expect(task.error).toBeNull();
    await cluster.until(() => copies.unread.size === 0, 20_000);
  } else {
    await cluster.wait(asked().migrations.start('web', { to: hostId('host-3') }));
    await cluster.until(() => cluster.running('web').join() === 'host-3', 10_000, 5);
    expect(isMoving()).toBe(true);
  }
  await cluster.until(() => !places('web').includes(crowded) && isSettled(), 30_000, 200);
  const writes = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > writes + 3, 5000);
  expect([places('web').length, cluster.boots('web')]).toEqual([2 * stripes, 1]);
});

it('advises no drain that would only fill another drive', async () => {
  const { cluster, asked, crowd, open, places } = await site();
  const fix = () =>
    asked()
      .status()
      .warnings.find(({ code }) => code === 'device-full')?.fix;
  await crowd(['a'], 29);
  await cluster.wait((await open('a')).fillTo(28));
  await cluster.until(() => /add a device/.test(fix() ?? ''), 40_000, 1000);
  expect([places('a'), fix()]).toEqual([['host-1 d1'], expect.not.stringContaining('drain')]);
});

it('does not ask for space for a repair that balancing is about to bring', async () => {
  // Balancing plans once a minute.
  const { cluster, asked, crowd, open } = await site({ hosts: 3, timings: {} });
  await crowd(['a'], 8, { policy: double, hosts: ['host-1', 'host-2', 'host-3'].map(hostId) });
  const disk = await open('a');
  cluster.machine('host-1').virtual.device('d1').disk.isFull = true;
  await cluster.wait(disk.fillTo(1));
  const codes = () =>
    asked()
      .status()
      .warnings.map(({ code }) => code);
  await cluster.until(() => asked().status().repair?.waits[0]?.reason === 'turn', 30_000, 1000);
  expect(asked().status().repair?.waits[0]?.text).toContain('replicas leave it by themselves');
  expect([codes().includes('device-full'), codes().includes('repair-lacks-space')]).toEqual([
    true,
    false,
  ]);
});
