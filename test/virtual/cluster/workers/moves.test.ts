// Disks that move between the workers of their host. The cluster's invariants check every read, and that no component
// is open in two workers.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { shardOf } from '../../../../src/storage/workers/shards.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf, inLongRun } from '../../../support/effort.ts';

/** `web` runs on host-1, and has replicas there and on host-2. */
async function running(workers = [2, 2, 2], diskCount = 1, seed = 1) {
  const cluster = await Cluster.started({ hosts: 3, workers, seed });
  await cluster.runWeb({ disks: Array.from({ length: diskCount }, () => ({ sizeBytes: MiB })) });
  const { virtual } = cluster.machine('host-1');
  const { manager } = cluster.machine('host-3');
  const threads = virtual.threads!;
  const count = (point: string) => cluster.points.filter(({ at }) => at === point).length;
  const moves = () => count('disk.leftWorker');
  const evictions = () => count('disk.inSyncChanged');
  const home = shardOf(manager.object('web/disk0').object, threads.count);
  const goesOn = () => {
    const before = cluster.writes('web');
    return cluster.until(() => cluster.writes('web') > before + 2, 30_000);
  };
  /** Resolves between the two workers. */
  async function leaves(): Promise<void> {
    const before = moves();
    threads.shuffleMs = 500;
    await cluster.until(() => moves() > before, 10_000, 0.5);
    threads.shuffleMs = undefined;
  }
  return { cluster, virtual, manager, threads, home, count, moves, evictions, goesOn, leaves };
}

type Running = Awaited<ReturnType<typeof running>>;

/** Three disks on three workers, of which one has none. */
async function colliding(seed = 1): Promise<Running> {
  const web = await running([3, 0, 0], 3, seed);
  return web.threads.running.size < 3 ? web : colliding(seed + 1);
}

it('spreads disks that stay busy, and shows where they are', async () => {
  const { cluster, manager, threads, moves, evictions } = await colliding();
  const view = () => cluster.wait(manager.ioWorkers('host-1'));
  const counts = async () => (await view()).map(({ disks }) => disks.length);
  const collisions = (await counts()).filter((count) => count === 0).length;
  expect(collisions).toBeGreaterThan(0);
  threads.chunkMs = 1000;
  await cluster.run(4000);
  expect(moves()).toBe(0);
  await cluster.run(15_000 * (collisions + 1));
  expect(await counts()).toEqual([1, 1, 1]);
  expect((await view())[0]).toMatchObject({ load: 1, disks: [{ load: 1 }] });
  expect([moves(), evictions(), cluster.boots('web')]).toEqual([collisions, 0, 1]);
  expect(await cluster.wait(manager.ioWorkers('host-2'))).toEqual([]);
});

it.each(firstOf(1, [2, 0]))(
  'moves beside other operations, with %d workers elsewhere',
  async (others) => {
    const { cluster, manager, threads, moves, evictions, goesOn, leaves } = await running([
      3,
      others,
      others,
    ]);
    await leaves();
    await cluster.wait(manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null));
    await goesOn();
    await leaves();
    await cluster.wait(manager.snapshots.create('web', { name: 'one' }, null));
    threads.shuffleMs = 500;
    await cluster.run(3000);
    expect(moves()).toBe(2); // a chain stays where its base is
    await cluster.wait(manager.snapshots.remove('web', 'one', null));
    await leaves();
    await cluster.wait(manager.snapshots.create('web', { name: 'two' }, null));
    await cluster.run(2000);
    await cluster.wait(manager.migrations.start('web', { to: hostId('host-3') }));
    await cluster.until(() => cluster.running('web').join() === 'host-3', 20_000);
    await goesOn();
    expect(moves()).toBeGreaterThanOrEqual(3);
    expect([evictions(), cluster.boots('web')]).toEqual([0, 1]);
  },
);

const faults: [string, boots: number, (web: Running) => unknown][] = [
  ['the host loses power', 2, ({ cluster }) => cluster.machine('host-1').crash()],
  ['the new worker is stuck', 2, ({ virtual, home }) => virtual.stickThread(1 - home, 20_000)],
  ['the old worker is stuck', 1, ({ virtual, home }) => virtual.stickThread(home, 10_000)],
  ['the other replica loses power', 1, ({ cluster }) => cluster.machine('host-2').crash()],
  [
    'the daemon dies',
    1,
    ({ cluster }) => {
      cluster.machine('host-1').killDaemon();
      return cluster.machine('host-1').boot();
    },
  ],
  [
    'the local replica cannot sync',
    1,
    ({ virtual }) => {
      virtual.disk.fault = ({ kind, file }) =>
        kind === 'sync' && file.startsWith('components/')
          ? new DiskError('failed', 'injected')
          : null;
    },
  ],
  [
    'no replica can be opened for a while',
    1,
    async ({ cluster, count }) => {
      const before = count('disk.fenced');
      for (const { disk } of cluster.machines)
        disk.fault = ({ file }) =>
          file.endsWith('.head') ? new DiskError('failed', 'injected') : null;
      await cluster.until(() => count('disk.fenced') > before + 1, 10_000);
      for (const { disk } of cluster.machines) disk.fault = () => null;
    },
  ],
  [
    'the VM is powered off',
    2,
    async ({ cluster, manager }) => {
      await cluster.wait(manager.stopVm('web', { force: true }));
      await cluster.machine('host-1').startVm('web');
    },
  ],
];

it.each(firstOf(1, faults))('loses nothing if %s in the middle', async (_name, boots, fault) => {
  const web = await running();
  await web.leaves();
  await fault(web);
  await web.goesOn();
  expect(web.cluster.boots('web')).toBe(boots);
});

inLongRun('test/virtual/cluster/workers/moves.test.ts', () => {
  it('stays while a replica is slow or missing', async () => {
    const { cluster, manager, threads, moves, goesOn } = await running();
    const other = cluster.machine('host-2');
    other.disk.slowerByMs = 200;
    threads.shuffleMs = 500;
    await cluster.run(6000);
    other.crash();
    other.disk.slowerByMs = 0;
    await cluster.run(6000);
    await goesOn();
    expect(moves()).toBe(0);
    await other.boot();
    await cluster.until(() => moves() > 0, 30_000);
    expect(manager.object('web/disk0').inSync).toHaveLength(2);
  });

  it('adds no component that was named before a move', async () => {
    const { cluster, manager, leaves, goesOn } = await running();
    const { disk } = cluster.machine('host-3');
    const created = new Set<string>();
    disk.latencyMs = ({ kind, file }) => {
      const isNew = kind === 'open' && file.endsWith('.data') && !created.has(file);
      return isNew && created.add(file).size === 1 ? 1800 : 0.1;
    };
    const policy = { failuresToTolerate: 1, replicas: 3, stripes: 1 };
    await cluster.wait(manager.setDiskPolicy('web', 'disk0', policy));
    await cluster.until(() => created.size === 1, 10_000, 1);
    await leaves();
    await cluster.until(() => manager.object('web/disk0').inSync.length === 3, 60_000);
    await goesOn();
    expect(created.size).toBe(2);
    expect(cluster.log.join('\n')).toContain('has moved to another I/O worker');
  });
});
