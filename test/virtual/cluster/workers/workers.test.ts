// Disk I/O on worker threads. The cluster's invariants check every read, so these tests only bring each case about.

import { expect, it } from 'vitest';
import { hostId, objectId } from '../../../../src/model/ids.ts';
import { shardOf } from '../../../../src/storage/workers/shards.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

/** `web` runs on host-1, and has replicas there and on host-2. */
async function running(workers: readonly number[], before?: (cluster: Cluster) => void) {
  const cluster = new Cluster({ hosts: 3, workers });
  before?.(cluster);
  await cluster.start();
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }] });
  const disk = () => cluster.machine('host-3').manager.object('web/disk0');
  const stick = (host: number, forMs: number) =>
    cluster.machines[host]?.virtual.stickThread(shardOf(disk().object, workers[host] ?? 1), forMs);
  const goesOn = () => {
    const before = cluster.writes('web');
    return cluster.until(() => cluster.writes('web') > before + 2, 10_000);
  };
  return { cluster, disk, stick, goesOn, network: cluster.world.storageNetwork };
}

it('the owner of an object is the same in every release', () => {
  const owners = ['0f', '1f', '2f', '3f'].map((id) => shardOf(objectId(id.repeat(16)), 16));
  expect(owners).toEqual([9, 15, 6, 0]);
});

it('starts only the workers that are needed, and needs no control thread for a request', async () => {
  const { cluster, disk, network } = await running([2, 3, 4]);
  const started = cluster.machines.map(({ virtual }) => virtual.threads?.running.size);
  expect(started).toEqual([1, 1, 0]);
  expect(network.laneCount).toBe(1);
  const before = cluster.writes('web');
  for (const { virtual } of cluster.machines) virtual.stickThread('control', 1500);
  await cluster.run(1400);
  expect(cluster.writes('web')).toBeGreaterThan(before + 2);
  await cluster.run(1000);
  expect(disk().inSync).toHaveLength(2);
});

it.each([
  { name: 'the replica', workers: [2, 0, 0] },
  { name: 'the writer', workers: [0, 2, 0] },
])('mirrors over the one session if the host of $name has no workers', async ({ workers }) => {
  const { disk, goesOn, network } = await running(workers);
  await goesOn();
  expect(network.laneCount).toBe(0);
  expect(disk().inSync).toHaveLength(2);
});

it('relays while workers cannot connect, and changes paths without an eviction', async () => {
  const refused = hostId('host-2');
  const { cluster, goesOn, network } = await running([1, 1, 1], ({ world }) =>
    world.storageNetwork.refusesLanes.add(refused),
  );
  await goesOn();
  expect(network.laneCount).toBe(0);
  network.refusesLanes.clear();
  await cluster.until(() => network.laneCount === 1, 6000);
  await cluster.run(500);
  cluster.machine(refused).virtual.stickThread('control', 1200);
  const before = cluster.writes('web');
  await cluster.run(1100);
  expect(cluster.writes('web')).toBeGreaterThan(before + 2);
  network.refusesLanes.add(refused);
  network.breakLanes(refused);
  await goesOn();
  expect(cluster.points.filter(({ at }) => at === 'disk.inSyncChanged')).toEqual([]);
});

it('waits for a worker that starts slowly', async () => {
  const cluster = await Cluster.started({ hosts: 3, workers: [1, 1, 1] });
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }] });
  const { manager, name } = cluster.machine('host-1');
  const { virtual } = cluster.machine('host-2');
  const started = manager.startVm('web', { on: name });
  await cluster.until(() => virtual.threads?.running.size === 1, 1000, 1);
  virtual.stickThread(0, 4000);
  await cluster.wait(started);
  expect(cluster.points.filter(({ at }) => at === 'disk.inSyncChanged')).toEqual([]);
});

it('a stuck worker costs its VM the lease, and in the end its daemon', async () => {
  const { cluster, stick, goesOn } = await running([2, 2, 2]);
  stick(0, 100_000);
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-1'), 15_000);
  await goesOn();
  cluster.workload.intervalMs = 5000;
  await cluster.until(() => !cluster.machine('host-1').virtual.hasDaemon, 60_000, 500);
  expect(cluster.log.join('\n')).toMatch(/host-1 ends: I\/O worker \d has not responded for 60 s/);
});

it('a replica in a stuck worker is evicted, and resynchronised afterwards', async () => {
  const { cluster, disk, stick, goesOn } = await running([1, 2, 1]);
  stick(1, 6000);
  await cluster.until(() => disk().inSync.length === 1, 5000);
  await goesOn();
  await cluster.until(() => disk().inSync.length === 2, 15_000);
  expect(cluster.boots('web')).toBe(1);
});
