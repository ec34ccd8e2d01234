// While a replica is away, new writes get a second copy in a partial replica: when, where, at what cost, and until when.

import { describe, expect, it } from 'vitest';
import { haLimits } from '../../../../src/ha/limits.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, type ClusterOptions, GiB, MiB } from '../../../support/cluster.ts';
import { slowHeartbeats } from '../../../support/effort.ts';
import { SeededRandom } from '../../../support/seeded-random.ts';

/** A VM that runs on host-1, with replicas there and on host-2. */
async function setUp(options: Partial<ClusterOptions> = {}, stripes = 1) {
  const cluster = await Cluster.started({ hosts: 3, writeIntervalMs: 1000, ...options });
  await cluster.runWeb({
    disks: [{ sizeBytes: 4 * MiB, policy: { failuresToTolerate: 1, stripes } }],
  });
  const [one, two, three] = cluster.machines;
  const disk = () => three.manager.object('web/disk0');
  const active = () => (disk().partials ?? []).filter(({ state }) => state === 'active');
  const files = () =>
    cluster.world.machines
      .flatMap(({ disks }) => disks.flatMap((drive) => [...drive.files.keys()]))
      .filter((file) => /p\.(data|head)$/.test(file));
  async function writes(withinMs = 30_000) {
    const before = cluster.writes('web');
    await cluster.until(() => cluster.writes('web') > before + 2, withinMs, 500);
  }
  return {
    ...{ cluster, one, two, three, disk, active, files, writes },
    covered: (withinMs = 25_000) => cluster.until(() => active().length === stripes, withinMs, 500),
    merges: () => cluster.points.filter(({ at }) => at === 'partial.merged').length,
    async removed() {
      await cluster.until(() => disk().partials === undefined && files().length === 0, 30_000, 500);
    },
  };
}

/** Serves the disk of the stopped VM on host-1. */
async function serve(cluster: Cluster) {
  const [one] = cluster.machines;
  const request = { disk: 'disk0', socket: '/s/web.sock', readOnly: false, onEnded() {} };
  const service = await cluster.wait(one.manager.serveDisk('web', request));
  const program = { receive: (callback) => callback() };
  const client = new NbdClient(cluster.world.time, one.virtual.streams, request.socket, program);
  return { client, service };
}

it('makes one on the third host, and deletes it after the resync', async () => {
  const { cluster, two, disk, covered, removed } = await setUp();
  two.crash();
  await cluster.run(10_000);
  expect(disk().partials).toBeUndefined();
  await covered();
  expect(disk().partials).toMatchObject([{ host: 'host-3', baseHost: 'host-2', stripe: 0 }]);
  await two.boot();
  await removed();
  expect(disk().problems).toEqual([]);
});

it.each([1, 2])(
  'restarts the VM with all its writes after both hosts of its replicas have failed, with %d stripes',
  async (stripes) => {
    const { cluster, one, two, covered, writes, merges, removed } = await setUp(
      { workers: [1, 1, 1] },
      stripes,
    );
    one.crash();
    await covered(40_000);
    await writes();
    two.crash();
    await one.boot();
    await writes();
    expect(merges()).toBe(stripes);
    await two.boot();
    await removed();
    expect(cluster.running('web')).toHaveLength(1);
  },
);

it('makes one as soon as a host is in maintenance, and keeps it through a migration', async () => {
  const { cluster, one, two, three, active, covered, writes, merges } = await setUp();
  await cluster.wait(three.manager.maintenance.set('host-2', { on: true }));
  await covered(4000);
  const [{ component }] = active();
  two.crash();
  await writes();
  await cluster.run(2000);
  await cluster.wait(three.manager.migrations.start('web', { to: hostId('host-3') }));
  await cluster.until(() => three.isRunning('web'), 30_000, 500);
  await writes();
  expect(active()).toMatchObject([{ component }]);
  one.crash();
  await two.boot();
  await writes();
  expect([merges(), cluster.boots('web')]).toEqual([1, 1]);
});

it('has one before a host has shut down', async () => {
  const { cluster, two, active } = await setUp();
  await cluster.wait(two.manager.shutdown.host({}));
  expect(active()).toMatchObject([{ baseHost: 'host-2' }]);
});

it('uses another drive of the last host, if there are two hosts and a witness', async () => {
  const devices = ['d1', 'd2'].map((name) => ({ name, class: 'fast', diskBytes: GiB }) as const);
  const { one, two, disk, active, covered, writes, merges } = await setUp({
    witnesses: ['host-3'],
    devices,
  });
  two.crash();
  await covered();
  const last = disk().components.find(({ state }) => state === 'active');
  expect(active()[0].host).toBe('host-1');
  expect(active()[0].device).not.toBe(last.device);
  await writes();
  one.virtual.device(last.device).disk.isFailed = true;
  await two.boot();
  await writes();
  expect(merges()).toBe(1);
});

it('merges the disk of a stopped VM', async () => {
  const { cluster, one, two, three, covered, writes, merges } = await setUp();
  two.crash();
  await covered();
  await writes();
  await cluster.wait(one.manager.stopVm('web', { force: true }));
  one.crash();
  await two.boot();
  await cluster.until(() => merges() === 1, 30_000, 500);
  await three.startVm('web');
  await writes();
});

it.each([1, 2])(
  'returns to the replaced replica of a stopped VM if the base dies after the merge, with %d stripes',
  async (stripes) => {
    const { cluster, one, two, three, disk, covered, writes, merges } = await setUp({}, stripes);
    two.crash();
    await covered();
    await cluster.wait(one.manager.stopVm('web', { force: true }));
    one.crash();
    await two.boot();
    await cluster.until(() => merges() === stripes, 60_000, 500);
    await cluster.run(20_000);
    two.crash();
    await cluster.run(5000);
    await one.boot();
    await cluster.until(() => disk().accessible.accessible, 60_000, 500);
    await three.startVm('web');
    await writes();
  },
);

describe('a disk with a snapshot', () => {
  async function withSnapshot() {
    const web = await setUp();
    const { cluster, one, three, writes } = web;
    await writes();
    await cluster.wait(one.manager.snapshots.create('web', { name: 'one' }, null));
    await cluster.run(3000);
    await writes();
    const coveredObjects = () =>
      three.manager
        .objects({})
        .filter((it) => it.partials?.[0].state === 'active')
        .map(({ name }) => name.replace(/-s\d+$/, '-layer'));
    return { ...web, coveredObjects };
  }

  it.each(['crashes', 'shuts down'])(
    'needs one only for the layer that is written, when another host %s',
    async (how) => {
      const { cluster, one, two, coveredObjects, writes, merges, removed } = await withSnapshot();
      if (how === 'shuts down') await cluster.wait(two.manager.shutdown.host({}), 10_000);
      two.crash();
      await cluster.run(25_000);
      expect(coveredObjects()).toEqual(['disk0-layer']);
      one.crash();
      await two.boot();
      await writes(40_000);
      expect(merges()).toBe(1);
      await one.boot();
      await removed();
    },
  );

  it('has one for each object after a failover, which has evicted the absent replicas', async () => {
    const { cluster, one, two, coveredObjects, writes, merges } = await withSnapshot();
    one.crash();
    await cluster.run(30_000);
    expect(coveredObjects()).toEqual(['disk0', 'disk0-layer']);
    two.crash();
    await one.boot();
    await writes(40_000);
    expect(merges()).toBe(2);
  });

  it('rebuilds its read-only objects after the repair delay', async () => {
    const { cluster, two, three } = await withSnapshot();
    two.crash();
    await cluster.run(5000);
    await cluster.wait(three.manager.removeHost('host-2', { force: true }));
    const hostsOf = (it) => it.components.filter(({ state }) => state === 'active').length;
    const disks = () => three.manager.objects({}).filter(({ kind }) => kind === 'disk');
    await cluster.until(() => disks().every((it) => hostsOf(it) === 2), 60_000, 500);
    expect(disks()).toHaveLength(2);
  });
});

it('gives up one whose base is on a dead drive', async () => {
  const devices = [{ name: 'd1', class: 'fast', diskBytes: GiB }] as const;
  const { cluster, one, two, disk, active, covered } = await setUp({ devices });
  const { device } = disk().components.find(({ host }) => host === 'host-2');
  two.crash();
  await covered();
  two.virtual.device(device).disk.isFailed = true;
  await two.boot();
  await cluster.run(3000);
  expect(active()).toEqual([]);
  await cluster.until(() => disk().partials === undefined, 200_000, 1000);
  expect(one.events.map(({ text }) => text).join()).toContain('its base is on a dead device');
});

it('keeps that of a stopped VM on a drained device, which cannot be removed', async () => {
  const devices = [{ name: 'd1', class: 'fast', diskBytes: GiB }] as const;
  const { cluster, one, two, three, active, covered, removed } = await setUp({ devices });
  const { deviceDrains } = three.manager;
  const status = () => cluster.wait(deviceDrains.status('host-3', 'd1'));
  two.crash();
  await covered();
  await cluster.wait(one.manager.stopVm('web', { force: true }));
  expect(active()).toMatchObject([{ host: 'host-3', device: 'd1' }]);
  await expect(cluster.wait(deviceDrains.start('host-3', 'd1'))).rejects.toThrow(/partial replica/);
  await cluster.wait(deviceDrains.start('host-3', 'd1', { force: true }));
  await cluster.run(5000);
  expect(await status()).toMatchObject({ state: 'draining', replicas: [{ state: 'blocked' }] });
  const removal = deviceDrains.remove('host-3', 'd1');
  await expect(cluster.wait(removal, 30_000)).rejects.toThrow(/has 1 partial replica/);
  await two.boot();
  await removed();
  expect((await status()).state).toBe('drained');
});

it('restarts the VM after a merge that takes longer than HA waits for a start', async () => {
  const { cluster, one, two, covered, writes, merges } = await setUp({ timings: slowHeartbeats });
  two.crash();
  await covered(30_000);
  await cluster.wait(one.manager.stopVm('web', { force: true }));
  const { client, service } = await serve(cluster);
  for (let at = 2.125 * MiB; at < 2.875 * MiB; at += 1024)
    client.write(at, new Uint8Array(512).fill(7), false, () => {});
  await cluster.wait(
    new Promise((done) => cluster.world.time.after(2000, () => client.flush(done))),
  );
  client.close();
  await cluster.wait(service.close());
  await one.startVm('web');
  await writes();
  one.crash();
  two.disk.slowerByMs = 100;
  await two.boot();
  const beganMs = cluster.now();
  await cluster.until(() => merges() === 1, 400_000, 1000);
  expect(cluster.now() - beganMs).toBeGreaterThan(haLimits.longestStartMs);
  two.disk.slowerByMs = 0;
  await writes();
  expect(cluster.points.filter(({ at }) => at === 'partial.merging')).toHaveLength(1);
});

it('merges into a base that a rebuild has retired', async () => {
  const { cluster, one, two, disk, covered, writes, merges, removed } = await setUp({
    timings: { repairDelayMs: 25_000 },
  });
  two.crash();
  await covered();
  await cluster.until(() => disk().retired !== undefined, 30_000, 10);
  one.crash();
  await two.boot();
  await writes(40_000);
  expect(merges()).toBe(1);
  await one.boot();
  await removed();
});

it('goes on without one when its host dies, and makes another', async () => {
  const { cluster, two, active, covered, writes } = await setUp({ hosts: 6 });
  two.crash();
  await covered();
  await cluster.run(20_000);
  const [first] = active();
  const voters = () => cluster.machine('host-1').manager.object('web/disk0');
  cluster.machine(first.host).crash();
  await writes();
  const isReplaced = () =>
    voters().partials?.some(({ host, state }) => host !== first.host && state === 'active');
  await cluster.until(() => isReplaced() === true, 20_000, 500);
});

it('removes them when they are turned off', async () => {
  const { cluster, two, three, disk, covered, removed } = await setUp();
  two.crash();
  await covered();
  const reply = await cluster.wait(three.manager.repairs.setPartialReplicas(false));
  expect(reply.partialReplicas).toBe(false);
  await removed();
  await cluster.run(10_000);
  expect(disk().partials).toBeUndefined();
});

it('costs at most twice the random 4 KiB writes of ten minutes, on a thin disk of 1 TiB', async () => {
  const sizeBytes = 1024 * GiB;
  const cluster = await Cluster.started({
    hosts: 3,
    diskBytes: 2 * sizeBytes,
    timings: slowHeartbeats,
  });
  await cluster.makeWeb({ disks: [{ sizeBytes }] });
  const [one, two, three] = cluster.machines;
  const { client } = await serve(cluster);
  const random = new SeededRandom('cost');
  const bytes = new Uint8Array(4096).fill(7);
  let [written, extra] = [0, 0];
  cluster.world.observe({
    wrote(machine, file, offset, { length }) {
      if (machine === three.virtual && file.endsWith('.data') && offset < sizeBytes)
        extra += length;
    },
  });
  two.crash();
  for (const untilMs = cluster.now() + 600_000; cluster.now() < untilMs; written += bytes.length) {
    client.write(random.below(sizeBytes / bytes.length) * bytes.length, bytes, false, () => {});
    await cluster.run(2000);
  }
  expect(one.manager.object('web/disk0').partials).toMatchObject([{ state: 'active' }]);
  expect(extra).toBeGreaterThanOrEqual(written);
  expect(extra).toBeLessThanOrEqual(2 * written);
});
