// Devices are emptied and removed while guests write. The guests check every block that they read.

import { expect, it, vi } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { deviceDrainTask } from '../../../../src/manager/request-tasks/cluster-tasks.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { isWholeReplica } from '../../../../src/model/storage/whole-replica.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { defaultThresholds } from '../../../../src/storage/devices/fullness.ts';
import { Cluster, type ClusterOptions, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';
import { firstOf, slowWrites } from '../../../support/effort.ts';
import { FollowedCluster } from '../standby/followed-cluster.ts';

const old = { name: 'old', class: 'fast', diskBytes: 32 * GiB } as const;
/** Much smaller, so that new disks go to the other. */
const spare = { name: 'spare', class: 'fast', diskBytes: GiB } as const;
const triple = { ...fastPolicy, replicas: 3 };

async function site(options: Partial<ClusterOptions> = {}, prepare?: (cluster: Cluster) => void) {
  const timings = { repairIntervalMs: 500 };
  const cluster = new Cluster({
    hosts: 3,
    devices: [old, spare],
    timings,
    ...options,
  });
  prepare?.(cluster);
  await cluster.start();
  await cluster.run(1000);
  return helpers(cluster);
}

function helpers(cluster: Cluster) {
  const asked = () => cluster.machine('host-3').manager;
  const status = (host = 'host-1', device = 'old') =>
    cluster.wait(asked().deviceDrains.status(host, device));
  const objects = () => asked().objects({});
  /** The hosts that have a complete replica. */
  const copies = () =>
    objects().map(({ object, components }) => {
      const isWhole = (mirror: number) =>
        isWholeReplica(components.filter((one) => one.mirror === mirror));
      const hosts = components.filter(({ mirror }) => isWhole(mirror)).map(({ host }) => host);
      return [object, new Set(hosts).size] as const;
    });
  const places = (vm = 'web') =>
    asked()
      .object(`${vm}/disk0`)
      .components.map(({ host, device }) => `${host} ${device}`)
      .sort();
  return {
    cluster,
    asked,
    status,
    places,
    drain: (host = 'host-1', device = 'old', force = false) =>
      cluster.wait(asked().deviceDrains.start(host, device, { force })),
    cancel: () => cluster.wait(asked().deviceDrains.cancel('host-1', 'old')),
    remove: (device = 'old', force = false) =>
      cluster.wait(asked().deviceDrains.remove('host-1', device, { force })),
    device: (name: string, host = 'host-1') => cluster.machine(host).virtual.device(name),
    make: (name: string, more: Partial<VmRequest> = {}) =>
      cluster.makeWeb({ name, disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy, ...more }),
    runWeb: (more: Partial<VmRequest> = {}) =>
      cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], policy: fastPolicy, ...more }),
    /** Until a copy of 64 MiB is under way. */
    async beginSlowMove(policy = fastPolicy): Promise<void> {
      cluster.hideHoles();
      await cluster.runWeb({ disks: [{ sizeBytes: 64 * MiB }], policy });
      const before = places().length;
      await cluster.wait(asked().deviceDrains.start('host-1', 'old'));
      await cluster.until(() => places().length > before, 5000, 5);
      expect((await status()).replicas).toMatchObject([{ state: 'moving', to: 'host-1' }]);
      expect(await cluster.wait(asked().diskBalancing.moves())).toMatchObject([
        { name: 'web', from: 'host-1', fromDevices: ['old'], to: 'host-1', reason: 'drain' },
      ]);
    },
    /** Fails if a disk has fewer copies at some time than now. */
    async drained(host = 'host-1', device = 'old', checksCopies = true): Promise<void> {
      const before = new Map(copies());
      const isDone = () => {
        for (const [object, count] of checksCopies ? copies() : [])
          expect(count).toBeGreaterThanOrEqual(before.get(object) ?? 0);
        const { devices = [] } =
          asked()
            .hosts()
            .find(({ name }) => name === host) ?? {};
        const isEmpty = devices.find(({ name }) => name === device)?.drain === 'drained';
        return isEmpty && objects().every(({ problems }) => problems.length === 0);
      };
      await cluster.until(isDone, 90_000, 20).catch(async (error: unknown) => {
        throw new Error(`${String(error)}: ${JSON.stringify(await status(host, device))}`);
      });
    },
    async done(begun: Promise<Task>): Promise<void> {
      let task = await cluster.wait(begun);
      for (; !hasTaskEnded(task); task = await cluster.wait(asked().tasks.get(task.id)))
        await cluster.run(100);
      expect(task.error).toBeNull();
    },
    events: () => cluster.machines.flatMap(({ events }) => events.map(({ text }) => text)),
  };
}

it('moves every kind of disk to another device of the host, and then removes the device', async () => {
  const { cluster, asked, make, runWeb, drain, drained, remove, places, status, device, events } =
    await site();
  await runWeb({ policy: triple });
  await make('stopped');
  await make('single', {
    hosts: [hostId('host-1')],
    policy: { ...fastPolicy, failuresToTolerate: 0 },
  });
  await make('striped', { policy: { ...fastPolicy, stripes: 3 } });
  await make('thick', { policy: { ...fastPolicy, thick: true } });
  await make('template');
  await cluster.wait(asked().changeVm('template', { template: true }));
  await expect(remove()).rejects.toThrow(/still holds \d components/);
  expect((await status()).replicas).toHaveLength(6);

  const task = deviceDrainTask(asked(), null, await drain());
  expect(asked().status().warnings).toContainEqual(
    expect.objectContaining({ code: 'device-draining' }),
  );
  await drained();
  await cluster.wait(task.done);
  expect(places()).toEqual(['host-1 spare', 'host-2 old', 'host-3 old']);
  expect(places('single')).toEqual(['host-1 spare']);
  await make('new');
  expect(places('new')[0]).toBe('host-1 spare');
  const { moves } = await cluster.wait(asked().diskBalancing.status());
  expect(moves.filter(({ to, toDevices }) => to === 'host-1' && toDevices.includes('old'))).toEqual(
    [],
  );

  await remove();
  const names = () =>
    asked()
      .hosts()[0]
      ?.devices.map(({ name }) => name);
  await cluster.run(600);
  expect(names()).toEqual(['main', 'spare']);
  expect(device('old').isConfigured).toBe(false);
  expect(events().filter((text) => text.startsWith('The device old of host-1'))).toEqual([
    'The device old of host-1 is drained',
    'The device old of host-1 was removed',
    'The device old of host-1 is being drained',
  ]);
  expect(cluster.boots('web')).toBe(1);

  // A new drive at the same path is another device.
  device('old').install();
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  await cluster.run(2000);
  await make('later');
  expect(places('later')[0]).toBe('host-1 old');
});

it('moves replicas and their votes to other hosts, also those of a main device', async () => {
  const { cluster, asked, runWeb, drain, drained, remove, places } = await site({
    hosts: 4,
    devices: [],
    workers: [2, 2, 0, 0],
  });
  await runWeb({ policy: { failuresToTolerate: 1, stripes: 2 } });
  const image = { name: 'base', kind: 'disk', sizeBytes: MiB, source: 'base' } as const;
  const work = await cluster.wait(asked().images.begin(image));
  work.finish();
  await cluster.wait(work.done);
  await cluster.run(1000);
  const holder = asked()
    .hosts()
    .find(({ name, devices }) => devices[0]?.components && name > 'host-2');
  for (const host of ['host-1', holder?.name ?? 'none']) {
    await drain(host, 'main');
    await drained(host, 'main');
  }
  expect(places().join()).not.toContain('host-1');
  await expect(remove('main')).rejects.toThrow('cannot be removed');
  expect(cluster.boots('web')).toBe(1);
});

it('moves layers and saved memory, also what a running guest does not have open', async () => {
  const { cluster, asked, make, runWeb, drain, drained, done, status } = await site({
    workers: [2, 0, 0],
  });
  await runWeb({ disks: [{ sizeBytes: MiB }], memoryBytes: 32 * MiB });
  await done(asked().snapshots.create('web', { name: 'a', memory: true }, null));
  await make('asleep');
  await cluster.machine('host-2').startVm('asleep');
  await cluster.run(2000);
  await done(asked().suspendVm('asleep', null));
  await cluster.run(1000);
  expect((await drain()).replicas.length).toBeGreaterThanOrEqual(4);
  await drained();
  expect(await status()).toMatchObject({ state: 'drained', replicas: [] });
  expect(cluster.boots('web')).toBe(1);
  await done(asked().snapshots.revert('web', 'a', true, null));
  await cluster.wait(asked().startVm('asleep', { onlyIfSuspended: true }));
  const before = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > before + 3, 30_000);
});

it.each(firstOf(2, ['revert', 'remove', 'migrate'] as const))(
  "gives a snapshot's memory that is moving up to a %s",
  async (what) => {
    const { cluster, asked, runWeb, drain, drained, done, status } = await site();
    cluster.hideHoles();
    await runWeb({ disks: [{ sizeBytes: MiB }], memoryBytes: 32 * MiB });
    await done(asked().snapshots.create('web', { name: 'a', memory: true }, null));
    await drain();
    const isMoving = async () =>
      (await status()).replicas.some(({ sizeBytes, to }) => sizeBytes > 2 * MiB && to);
    for (let polls = 0; polls < 500 && !(await isMoving()); polls++) await cluster.run(10);
    expect(await isMoving()).toBe(true);
    if (what === 'revert') await done(asked().snapshots.revert('web', 'a', true, null));
    else if (what === 'remove') await done(asked().snapshots.remove('web', 'a', null));
    else await cluster.wait(asked().migrations.start('web', { to: hostId('host-2') }));
    await drained('host-1', 'old', false);
    const before = cluster.writes('web');
    await cluster.until(() => cluster.writes('web') > before + 3, 30_000);
    if (what !== 'revert') expect(cluster.boots('web')).toBe(1);
  },
);

it('moves the disks of a standby VM', async () => {
  const followed = await FollowedCluster.start({ hosts: 4 });
  followed.backUp({ disk0: [1, 1, 1] });
  await followed.add();
  await followed.follow(followed.backUp({ disk0: [1, 2, 1] }));
  const { asked, drain, drained } = helpers(followed.cluster);
  const host = asked().object('db/disk0').components[0]?.host;
  expect((await drain(host, 'main')).replicas).not.toEqual([]);
  await drained(host, 'main');
  await followed.follow(followed.backUp({ disk0: [1, 2, 3] }));
  await followed.expectPointsWhole();
});

it('is refused if the replicas fit nowhere, or not all together', async () => {
  const { asked, make, drain, status } = await site();
  await make('a', { policy: triple, disks: [{ sizeBytes: 500 * MiB }] });
  await make('b', { policy: triple, disks: [{ sizeBytes: 499 * MiB }] });
  await expect(drain()).rejects.toThrow(
    /b\/disk0: it needs 499 MiB free on another fast device of host-1, .* the most is 47\d.* MiB \(host-1\), once larger/,
  );
  expect((await status()).state).toBe('none');
  await drain('host-2', 'spare');
  await expect(drain('host-2')).rejects.toThrow('none has space');
  await expect(drain('host-2', 'nvme')).rejects.toMatchObject({ code: 'unknown-object' });
  expect(
    asked()
      .hosts()[1]
      ?.devices.map(({ drain }) => drain),
  ).toEqual([null, null, 'drained']);
});

it("is refused if an overcommitted disk's data does not fit", async () => {
  const devices = [
    { ...old, diskBytes: 2 * GiB },
    { ...spare, diskBytes: 256 * MiB },
  ];
  const { cluster, make, drain, drained, device } = await site({ devices }, ({ machines }) => {
    const thresholds = { ...defaultThresholds, overcommit: { ratio: 2, isStrict: false } };
    for (const { virtual } of machines) virtual.hostOptions = { thresholds };
  });
  await make('big', { policy: triple, disks: [{ sizeBytes: 3 * GiB }] });
  const [, data] = [...device('old').disk.files].find(([name]) => name.endsWith('.data')) ?? [];
  const used = vi
    .spyOn(data?.content ?? { heldBytes: 0 }, 'heldBytes', 'get')
    .mockReturnValue(1.5 * GiB);
  await cluster.run(1000);
  await expect(drain()).rejects.toThrow('big/disk0: it holds about 1.5 GiB');
  used.mockRestore();
  await cluster.run(1000);
  await drain();
  await drained();
});

it('moves no replica to a worse site', async () => {
  const { make, drain } = await site({ devices: [old], sites: ['a', 'b', 'b'] });
  await make('web');
  await expect(drain()).rejects.toThrow('at an equally good site');
});

it('admits only one of two simultaneous drains that count on each other', async () => {
  const { cluster, runWeb, status } = await site();
  await runWeb({ policy: triple });
  const outcomes = await cluster.wait(
    Promise.allSettled([
      cluster.machine('host-2').manager.deviceDrains.start('host-1', 'old'),
      cluster.machine('host-3').manager.deviceDrains.start('host-1', 'spare'),
    ]),
  );
  const states = [(await status()).state, (await status('host-1', 'spare')).state];
  expect(states.map((state) => state !== 'none')).toEqual(
    outcomes.map((one) => one.status === 'fulfilled'),
  );
  expect(states).toContain('none');
});

it('drains the devices of all replicas at once', async () => {
  const { cluster, runWeb, drain, drained, places } = await site();
  await runWeb({ policy: triple });
  for (const { name } of cluster.machines) await drain(name);
  for (const { name } of cluster.machines) await drained(name);
  expect(places()).toEqual(['host-1 spare', 'host-2 spare', 'host-3 spare']);
});

it('is refused while another replica is away, and if forced waits for it', async () => {
  const { cluster, runWeb, drain, drained, places, status } = await site();
  await runWeb();
  cluster.machine('host-2').crash();
  await cluster.run(5000);
  await expect(drain()).rejects.toThrow('web/disk0: its replica on host-2 is unreachable');
  await drain('host-1', 'old', true);
  await cluster.run(5000);
  expect((await status()).replicas).toMatchObject([{ state: 'blocked' }]);
  expect(places()).toEqual(['host-1 old', 'host-2 old']);
  await cluster.machine('host-2').boot();
  await drained();
});

it('keeps the replica of a host that fails during a move, and never two on one host instead', async () => {
  const { cluster, beginSlowMove, drained, places, status } = await site();
  await beginSlowMove();
  cluster.machine('host-2').crash();
  cluster.workload.intervalMs = slowWrites(1000);
  await cluster.run(30_000);
  expect(places()).toEqual(['host-1 old', 'host-1 spare', 'host-2 old']);
  expect((await status()).replicas).toMatchObject([
    { problem: 'its replica on host-2 is unreachable' },
  ]);
  await cluster.machine('host-2').boot();
  await drained();
  expect(places()).toEqual(['host-1 spare', 'host-2 old']);
});

it('continues after a migration, a restart of the daemon, a snapshot and a power cut of all hosts', async () => {
  const { cluster, asked, beginSlowMove, drained, done, status, device } = await site();
  await beginSlowMove();
  device('spare').disk.slowerByMs = 40;
  const ids = () =>
    asked()
      .object('web/disk0')
      .components.map(({ component }) => component);
  const before = ids();
  await cluster.wait(asked().migrations.start('web', { to: hostId('host-2') }));
  await cluster.until(() => cluster.running('web').join() === 'host-2', 10_000);
  await cluster.run(500);
  cluster.machine('host-1').killDaemon();
  await cluster.run(4000);
  await cluster.machine('host-1').boot();
  await cluster.run(1500);
  expect(ids()).toEqual(before);
  await done(asked().snapshots.create('web', { name: 'a' }, null));
  for (const machine of cluster.machines) machine.crash();
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(1000);
  expect((await status()).state).not.toBe('none');
  await drained('host-1', 'old', false);
});

it('gives up a target that fills up, and takes another', async () => {
  const { beginSlowMove, drained, places, device } = await site();
  await beginSlowMove();
  device('spare').disk.isFull = true;
  await drained();
  expect(places().map((place) => place.slice(0, 6))).toEqual(['host-2', 'host-3']);
});

it('says so if the only target has filled up, and continues when it has space', async () => {
  const { cluster, beginSlowMove, drained, places, device, status } = await site();
  await beginSlowMove(triple);
  device('spare').disk.isFull = true;
  await cluster.run(10_000);
  expect(places()).toEqual(['host-1 old', 'host-2 old', 'host-3 old']);
  expect((await status()).replicas).toMatchObject([
    { problem: expect.stringContaining('none has space') },
  ]);
  device('spare').disk.isFull = false;
  await drained();
});

it('is cancelled during a move, and the device takes replicas again', async () => {
  const { cluster, beginSlowMove, cancel, make, places, device } = await site();
  await beginSlowMove();
  device('spare').disk.slowerByMs = 100;
  expect((await cancel()).state).toBe('none');
  await cluster.until(() => places().length === 2, 10_000);
  expect(places()).toEqual(['host-1 old', 'host-2 old']);
  await make('new');
  expect(places('new')[0]).toBe('host-1 old');
});

it('rebuilds at once what a failed device had, and says what is lost with it', async () => {
  const { cluster, make, runWeb, drain, remove, places, device, status, asked } = await site();
  await runWeb();
  await make('stopped');
  await make('single', {
    hosts: [hostId('host-1')],
    policy: { ...fastPolicy, failuresToTolerate: 0 },
  });
  device('old').disk.pull();
  await cluster.run(8000);
  await expect(drain()).rejects.toThrow('single/disk0: it is inaccessible');
  await drain('host-1', 'old', true);
  await cluster.run(20_000);
  for (const vm of ['web', 'stopped']) expect(places(vm)).toEqual(['host-1 spare', 'host-2 old']);
  expect((await status()).replicas).toMatchObject([{ disk: 'single/disk0', state: 'blocked' }]);
  await expect(remove()).rejects.toThrow('disks still count on 1 component there');
  await remove('old', true);
  await cluster.run(600);
  expect(asked().hosts()[0]?.devices).toHaveLength(2);
});

it('removes no device that has files of unknown disks, or whose host is down', async () => {
  const { cluster, remove, device } = await site();
  const host = cluster.machine('host-1');
  host.killDaemon();
  await cluster.run(4000);
  await expect(remove()).rejects.toMatchObject({ code: 'unreachable' });
  device('old').disk.put('components/unknown.m0.s0.data', new Uint8Array(4096));
  await host.boot();
  await cluster.run(2000);
  await expect(remove()).rejects.toThrow('has the files of 1 component');
  await remove('old', true);
  expect(device('old').disk.files.has('components/unknown.m0.s0.data')).toBe(true);
});
