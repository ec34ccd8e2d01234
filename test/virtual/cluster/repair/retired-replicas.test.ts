// A replaced replica is kept until its successor is whole and verified, and is used when a second fault comes before that.

import { describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, type ClusterOptions, GiB, MiB } from '../../../support/cluster.ts';
import { takeSpace } from '../../../support/taken-space.ts';

const sizeBytes = 8 * MiB;
const offsets = [0, MiB + 8192, 3 * MiB, 6 * MiB, sizeBytes - 4096];
const rotten = 3 * MiB;
const consent = { name: 'web2', acceptDataLoss: true };

/** A stopped VM with replicas on host-1 and host-2. All requests go to host-3. */
async function setUp(options: Partial<ClusterOptions> = {}, stripes = 1) {
  const cluster = await Cluster.started({
    hosts: 3,
    timings: { repairDelayMs: 10_000 },
    ...options,
  });
  await cluster.makeWeb({ disks: [{ sizeBytes, policy: { failuresToTolerate: 1, stripes } }] });
  const [one, two, three] = cluster.machines;
  const { manager } = three;
  const content = new Uint8Array(sizeBytes);
  const disk = () => manager.object('web/disk0');
  const files = ({ disk: device }) =>
    [...device.files.keys()].filter((it) => it.includes(disk().object) && it.endsWith('.data'));

  async function open(vm = 'web') {
    const socket = `/s/${vm}.sock`;
    const request = { disk: 'disk0', socket, readOnly: false, onEnded() {} };
    const service = await cluster.wait(manager.serveDisk(vm, request));
    const program = { receive: (callback) => callback() };
    const client = new NbdClient(cluster.world.time, three.virtual.streams, socket, program);
    return {
      write(at, fill, length = 4096) {
        const bytes = content.fill(fill, at, at + length).slice(at, at + length);
        return cluster.wait(new Promise((done) => client.write(at, bytes, true, done)));
      },
      read: () =>
        cluster.wait(
          new Promise((done) => client.read(0, sizeBytes, (data) => done(Buffer.from(data)))),
        ),
      async close() {
        client.close();
        await cluster.wait(service.close());
      },
    };
  }

  async function write(fill, places = offsets) {
    const served = await open();
    for (const at of places) await served.write(at, fill);
    await served.close();
  }

  async function holds(vm = 'web', wanted = content) {
    const served = await open(vm);
    const bytes = await served.read();
    await served.close();
    return bytes.equals(wanted);
  }

  /** Loses host-1 once the replica of host-2 has been replaced, and before its successor has any data. */
  async function loseSourceOfRebuild() {
    await cluster.until(() => disk().retired !== undefined, 60_000, 10);
    one.crash();
    await two.boot();
    await cluster.until(() => !disk().accessible.accessible, 10_000);
  }

  await write(7);
  await cluster.run(12_000);
  const events = (type) =>
    cluster.machines.flatMap((it) => it.events.filter((event) => event.type === type));
  const released = () => cluster.until(() => disk().retired === undefined, 60_000);
  const rot = (machine, at = rotten) => machine.disk.damage(files(machine)[0], at + 5);
  return {
    cluster,
    one,
    two,
    three,
    manager,
    content,
    disk,
    files,
    open,
    write,
    holds,
    loseSourceOfRebuild,
    events,
    released,
    rot,
  };
}

describe('when the source of a rebuild dies', () => {
  it.each([1, 2])(
    'a replica that has missed no write returns, with %d stripes',
    async (stripes) => {
      const { cluster, one, two, disk, files, ...web } = await setUp({}, stripes);
      two.crash();
      await web.loseSourceOfRebuild();
      await cluster.until(() => disk().accessible.accessible, 40_000);
      expect(web.events('storage.replicaReinstated')).toHaveLength(1);
      expect(await web.holds()).toBe(true);

      await web.write(8);
      await one.boot();
      await web.released();
      await cluster.run(1000);
      expect(cluster.machines.flatMap(files)).toHaveLength(2 * stripes);
      expect(await web.holds()).toBe(true);
      expect(web.events('storage.diverged')).toEqual([]);
    },
  );

  it('a replica that has missed no write also returns if the source has lost its files', async () => {
    const { cluster, one, two, disk, ...web } = await setUp();
    two.crash();
    await cluster.until(() => disk().retired !== undefined, 60_000, 10);
    one.crash();
    one.disk.substitute(web.files(one)[0], null);
    await one.boot();
    await two.boot();
    await cluster.until(() => web.events('storage.replicaReinstated').length > 0, 90_000);
    expect(await web.holds()).toBe(true);
    await web.released();
    expect(web.events('storage.replicaReinstated')).toHaveLength(1);
  });

  it('a replica that has missed a later write is only used by a recovery', async () => {
    const { cluster, one, two, manager, content, disk, ...web } = await setUp();
    const before = content.slice();
    two.crash();
    await cluster.until(() => disk().retired !== undefined, 60_000, 10);
    await web.write(8, [0]);
    one.crash();
    await two.boot();
    await cluster.run(40_000);
    expect(web.events('storage.replicaReinstated')).toEqual([]);
    await cluster.wait(manager.recoverVm('web', consent));
    expect(await web.holds('web2', before)).toBe(true);
  });

  it('a damaged replica does not take the place of one that is only away', async () => {
    const { cluster, one, two, ...web } = await setUp();
    two.crash();
    two.disk.damage(web.files(two)[0].replace('.data', '.head'), 16 * MiB);
    await web.loseSourceOfRebuild();
    await cluster.run(30_000);
    expect(web.events('storage.replicaReinstated')).toEqual([]);
    await one.boot();
    await web.released();
    expect(await web.holds()).toBe(true);
  });

  it.each(['before', 'after'])(
    'a mended replica does not take its place either, if it was damaged %s its eviction',
    async (when) => {
      const { cluster, one, two, disk, ...web } = await setUp();
      two.crash();
      if (when === 'after') {
        // The rebuild has nowhere to go.
        takeSpace(cluster, 'host-3', { bytes: 62 * GiB });
        await cluster.until(() => disk().inSync.length === 1, 60_000);
      }
      const [name] = web.files(two);
      const cut = two.disk.files.get(name).content.copy();
      cut.resize(6 * MiB);
      two.disk.substitute(name, cut);
      await two.boot();
      await cluster.until(() => web.events('storage.resync').length > 0, 120_000, 1);
      one.crash();
      await cluster.run(40_000);
      expect(web.events('storage.replicaReinstated')).toEqual([]);
      await one.boot();
      await cluster.until(() => disk().inSync.length === 2, 60_000);
      expect(await web.holds()).toBe(true);
    },
  );

  it('a full device keeps the last copy', async () => {
    const { cluster, two, manager, content, ...web } = await setUp();
    const before = content.slice();
    two.crash();
    await web.write(8, [0]);
    await web.loseSourceOfRebuild();
    takeSpace(cluster, 'host-2', { bytes: 63.5 * GiB });
    await cluster.run(30_000);
    expect(JSON.stringify(manager.status().warnings)).toContain('holdfast vm recover web');
    await cluster.wait(manager.recoverVm('web', { ...consent, policy: 'single' }));
    expect(await web.holds('web2', before)).toBe(true);
  });

  it('a merged recovery has the writes of the old replica and of the unfinished one', async () => {
    const { cluster, one, two, manager, content, disk, ...web } = await setUp();
    const before = content.slice();
    two.crash();
    const served = await web.open();
    cluster.hideHoles();
    // The copy to host-3 does not get far.
    one.disk.latencyMs = ({ kind, file }) =>
      kind === 'read' && file.endsWith('.data') ? 1000 : 0.1;
    await cluster.until(() => disk().resync !== null, 60_000, 10);
    await served.write(6 * MiB + 512, 9, 512);
    one.crash();
    await two.boot();
    await served.close();
    await cluster.run(8000);
    await cluster.wait(manager.recoverVm('web', consent));
    expect(await web.holds('web2', before)).toBe(true);
    await cluster.wait(manager.recoverVm('web', { ...consent, name: 'web3', merge: true }));
    expect(await web.holds('web3')).toBe(true);
  });
});

describe('a block that has rotted unnoticed', () => {
  it('comes from the replica on a drive that takes no writes', async () => {
    const devices = [{ name: 'd1', class: 'large', diskBytes: GiB }] as const;
    const { cluster, one, two, disk, ...web } = await setUp({ devices });
    web.rot(one.virtual.device('d1'));
    two.virtual.device('d1').disk.fault = ({ kind }) =>
      ['open', 'read', 'seek'].includes(kind) ? null : new DiskError('failed', 'write-protected');
    const isRebuilt = () => disk().retired !== undefined && disk().inSync.length === 2;
    await cluster.until(() => isRebuilt() && disk().unreadableBytes === 0, 60_000, 500);
    expect(await web.holds()).toBe(true);
  });

  it('makes the status name the host with the old replica, before a restore', async () => {
    const { cluster, one, two, manager, disk, ...web } = await setUp();
    const todo = () =>
      manager.status().warnings.find(({ code }) => code === 'disk-unreadable')?.fix;
    two.crash();
    await web.write(8, [rotten + 4096]);
    web.rot(one);
    await cluster.until(
      () => disk().retired !== undefined && disk().inSync.length === 2,
      60_000,
      500,
    );
    expect(todo()).toMatch(/^Replicas that may have the blocks are out of reach on host-2/);
    await two.boot();
    await cluster.run(3000);
    expect(todo()).toMatch(/^host-2 has an older .*disk accept web\/disk0 --from host-2/);
    await cluster.wait(manager.acceptBlocks('web', 'disk0', two.name));
    await web.released();
    expect(await web.holds()).toBe(true);
  });

  it.each([0, 2])(
    'comes from the replica that a lower policy drops, with %d workers',
    async (count) => {
      const { cluster, one, two, manager, disk, ...web } = await setUp({
        workers: [count, count, count],
      });
      web.rot(one);
      web.rot(two, 0);
      await cluster.wait(manager.setDiskPolicy('web', 'disk0', 'single'));
      await cluster.until(() => disk().components.length === 1, 60_000);
      await web.released();
      expect(await web.holds()).toBe(true);
      expect(cluster.machines.flatMap(web.files)).toHaveLength(1);
    },
  );

  it('comes from a replaced replica when its host returns', async () => {
    const { cluster, one, two, disk, ...web } = await setUp();
    two.crash();
    await web.write(8, [0]);
    web.rot(one);
    await cluster.until(() => disk().unreadableBytes > 0 && disk().inSync.length === 2, 60_000);
    await cluster.run(20_000);
    await two.boot();
    await web.released();
    expect(await web.holds()).toBe(true);
    expect(web.files(two)).toEqual([]);
  });

  /** The write is one that host-2 misses. */
  async function rotAfter(fill, at) {
    const web = await setUp();
    const { cluster, one, two, disk } = web;
    two.crash();
    await web.write(fill, [at]);
    await cluster.run(3000);
    web.rot(one);
    await cluster.until(() => disk().unreadableBytes > 0 && disk().inSync.length === 2, 60_000);
    await cluster.run(15_000);
    await two.boot();
    await cluster.run(30_000);
    expect(disk()).toMatchObject({ unreadableBytes: 4096, retired: [{ host: 'host-2' }] });
    return web;
  }

  it('waits for `disk accept` if its region was written, and then gets the bytes with the right checksum', async () => {
    const { cluster, manager, ...web } = await rotAfter(8, rotten + 4096);
    await cluster.wait(manager.acceptBlocks('web', 'disk0', hostId('host-1'), null));
    await web.released();
    expect(await web.holds()).toBe(true);
  });

  it('gets its older content only if the user chooses the retired replica', async () => {
    const { cluster, manager, content, ...web } = await rotAfter(8, rotten);
    await cluster.wait(manager.acceptBlocks('web', 'disk0', hostId('host-2'), null));
    await web.released();
    expect(await web.holds('web', content.fill(7, rotten, rotten + 4096))).toBe(true);
  });

  it('keeps the retired replica, and shows its space, until guests need that', async () => {
    const { cluster, two, three, ...web } = await rotAfter(8, rotten);
    const shown = () => three.manager.hosts()[1].devices[0].retiredBytes;
    expect(shown()).toBeGreaterThanOrEqual(offsets.length * 4096);
    takeSpace(cluster, 'host-2', { bytes: 61.5 * GiB });
    await cluster.run(10_000);
    expect(web.files(two)).toHaveLength(1);
    takeSpace(cluster, 'host-2', { bytes: 1.5 * GiB });
    await cluster.run(6000);
    expect([web.files(two), shown()]).toEqual([[], undefined]);
    expect(web.events('storage.retiredGivenUp')).toHaveLength(1);
  });

  it('gives the retired replica up also on a device that may be filled to 100%', async () => {
    const { cluster, two, ...web } = await rotAfter(8, rotten);
    two.crash();
    two.virtual.capacityOptions = { thresholds: { nearFullAtPercent: 100, fullAtPercent: 100 } };
    await two.boot();
    takeSpace(cluster, 'host-2', { bytes: 63.9 * GiB });
    await cluster.run(15_000);
    expect(web.files(two)).toEqual([]);
  });
});

describe('a new layout', () => {
  it('does not replace a block that became readable after it was copied as bad', async () => {
    const { cluster, one, two, manager, disk, ...web } = await setUp();
    const old = cluster.machines.flatMap(web.files);
    web.rot(one);
    web.rot(two);
    const served = await web.open();
    await cluster.wait(
      manager.setDiskPolicy('web', 'disk0', { failuresToTolerate: 1, stripes: 2 }),
    );
    await cluster.until(() => disk().unreadableBytes > 0, 60_000);
    // The last of the three passes begins 10 s after the first.
    await cluster.run(7000);
    let isCopied = false;
    for (const { disk: device } of cluster.machines)
      device.latencyMs = ({ kind, file }) => {
        const isNew = file.endsWith('.data') && !old.includes(file);
        isCopied ||= isNew && kind === 'write';
        return isNew ? 100 : 0.1;
      };
    await cluster.until(() => isCopied, 10_000, 1);
    one.disk.damage(old[0], rotten + 5);
    await served.read();
    await cluster.until(() => disk().next.length === 0, 60_000);
    await cluster.run(20_000);
    await served.close();
    expect(disk()).toMatchObject({ unreadableBytes: 4096, retired: [{}, {}] });
    await cluster.wait(manager.acceptBlocks('web', 'disk0', hostId('host-1'), null));
    await web.released();
    expect(await web.holds()).toBe(true);
  });

  it('counts as newer than the retired one in a recovery', async () => {
    const { cluster, one, two, manager, content, disk, ...web } = await setUp();
    // An unreadable block keeps the old layout.
    web.rot(one);
    web.rot(two);
    const served = await web.open();
    for (let count = 0; count < 300; count += 1) await served.write(0, 8);
    await cluster.wait(
      manager.setDiskPolicy('web', 'disk0', { failuresToTolerate: 1, stripes: 1, thick: true }),
    );
    await cluster.until(() => disk().retired !== undefined, 60_000);
    await served.write(0, 9);
    const wanted = content.slice().fill(0, rotten, rotten + 4096);
    two.crash();
    await served.write(MiB, 10);
    one.crash();
    await two.boot();
    await served.close();
    await cluster.run(8000);
    await cluster.wait(manager.recoverVm('web', consent));
    expect(await web.holds('web2', wanted)).toBe(true);
  });
});

it('the removal of a VM deletes its retired replicas', async () => {
  const { cluster, two, manager, disk } = await setUp();
  two.crash();
  await cluster.until(() => disk().retired !== undefined && disk().inSync.length === 2, 60_000);
  await cluster.wait(manager.removeVm('web'));
  await two.boot();
  await cluster.run(15_000);
  expect([...two.disk.files.keys()].filter((name) => name.endsWith('.data'))).toEqual([]);
});
