// A disk at a path is known by what the path names, at creation, start, migration and failover.

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { kernelNamePrefix, machineDeviceId } from '../../../../src/model/vm/path-identity.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { upgradedCluster } from '../../../support/upgrades.ts';
import { expectWarningsInWhy } from '../../../support/warnings-in-why.ts';

const path = '/mnt/nfs/web.img';
const otherDisk = 'it names another file or device than the VM has used';
let cluster;

const manager = () => cluster.machine('host-3').manager;
const identity = () => manager().vm('web').spec.disks[0].identity;
const warnings = () => manager().status().warnings;
const names = (id, hosts, at = path) => {
  for (const host of hosts) cluster.machine(`host-${host}`).virtual.pathIds.set(at, id);
};
const create = (name, ...paths) =>
  cluster.wait(
    manager().createVm({ name, memoryBytes: 64 * MiB, disks: paths.map((path) => ({ path })) }),
  );

const change = (disk0, vm = 'web') => cluster.wait(manager().changeVm(vm, { disks: { disk0 } }));
const replace = () => change({ identity: null });
const why = async () => JSON.stringify(await cluster.wait(manager().why.vm('web')));
const unmount = (...hosts) => {
  for (const host of hosts)
    cluster.machine(`host-${host}`).virtual.sharedStorageProblem = 'No such file or directory';
};

async function run() {
  await cluster.runWeb({ disks: [{ path }] });
  await cluster.until(() => manager().vm('web').protection.status === 'protected', 10_000);
}

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 3 });
});

it('refuses a path that names different disks, unless the VM is bound to one host', async () => {
  names('local:2', [2]);
  await expect(create('web', path)).rejects.toThrow(
    `${path} names one disk on host-1, and another on host-2`,
  );
  await cluster.makeWeb({ disks: [{ path }], affinity: { hosts: ['host-2'], required: true } });
  expect(identity()).toEqual(['local:2']);
});

it('refuses a second user of a disk under another path, and of a part of it', async () => {
  const all = [1, 2, 3];
  names(`nfs:${path}`, all, '/mnt/link.img');
  for (const [at, id] of Object.entries({ sdb: '', sdb1: '#part1', sdb2: '#part2' }))
    names(`wwid:b${id}`, all, `/dev/${at}`);
  await expect(create('both', path, '/mnt/link.img')).rejects.toThrow('used by its disk0');
  await create('web', path, '/dev/sdb1');
  await expect(create('db', '/mnt/link.img')).rejects.toThrow('is already used by VM web');
  await expect(create('db', '/dev/sdb')).rejects.toThrow('is already used by VM web');
  await create('db', '/dev/sdb2');
  await expect(
    cluster.wait(manager().addDisk('db', { path: '/mnt/link.img' }, null)),
  ).rejects.toThrow('is already used by VM web');
});

it('restarts a VM only on a host that has its disk', async () => {
  await run();
  names('local:2', [2]);
  names('local:3', [3]);
  await cluster.until(
    () => warnings().some(({ code }) => code === 'vm-path-unshared'),
    65_000,
    1000,
  );
  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  await cluster.wait(manager().confirmOff('host-1'));
  await cluster.run(90_000);
  expect(cluster.running('web')).toEqual([]);
  expect(JSON.stringify(await cluster.wait(manager().why.vm('web')))).toContain(otherDisk);
  cluster.machine('host-3').virtual.pathIds.clear();
  await cluster.until(() => cluster.running('web').length > 0, 600_000, 1000);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('starts on a replaced disk only when an admin has said so, and the hosts agree', async () => {
  await cluster.makeWeb({ disks: [{ path }] });
  names('nfs:new', [1, 2]);
  names('local:3', [3]);
  const start = () => cluster.wait(manager().startVm('web', {}));
  await expect(start()).rejects.toThrow(otherDisk);
  await cluster.wait(manager().changeVm('web', { disks: { disk0: { serial: 'a' } } }));
  expect(identity()).toEqual([`nfs:${path}`]);
  await expect(replace()).rejects.toThrow('names one disk on');
  expect(await why()).not.toContain('--replaced');
  names('nfs:new', [3]);
  expect(await why()).toContain('--replaced');
  await replace();
  await start();
  expect(identity()).toEqual(['nfs:new']);
});

it('tells when the path of a running guest comes to name another disk', async () => {
  await run();
  names('nfs:new', [1, 2, 3]);
  await cluster.until(() => warnings().some(({ code }) => code === 'vm-path-lost'), 65_000, 1000);
  expect(JSON.stringify(warnings())).toContain(otherDisk);
});

it('takes no replaced disk while a guest may have the former one', async () => {
  await run();
  await expect(replace()).rejects.toThrow('VM web is not powered off');
  cluster.world.isolate('both', 'host-1');
  await cluster.run(20_000);
  await expect(replace()).rejects.toThrow('VM web is not powered off');
  await cluster.wait(manager().stopVm('web', {}));
  await cluster.run(1000);
  names('nfs:new', [1, 2, 3]);
  await expect(replace()).rejects.toThrow('no answer from host-1');
  cluster.world.heal('both');
  await cluster.run(20_000);
  await replace();
  expect(identity()).toEqual(['nfs:new']);
});

it('spreads the check of the disks of running guests over the other hosts', async () => {
  for (let index = 0; index < 8; index += 1) {
    await create(`vm${index}`, `/mnt/nfs/${index}.img`);
    await cluster.wait(manager().startVm(`vm${index}`, { on: 'host-1' }));
  }
  const looks = cluster.machines.map(({ virtual }) => vi.spyOn(virtual.pathIds, 'get'));
  await cluster.run(60_000);
  const [own, ...others] = looks.map(({ mock }) => mock.calls.length);
  expect(own).toBe(8);
  expect(others[0] + others[1]).toBe(8);
  expect(others).not.toContain(0);
});

it('records the disk of a guest from the last release once the upgrade is finished', async () => {
  cluster = await upgradedCluster();
  await run();
  await cluster.run(65_000);
  expect(identity()).toBeUndefined();
  await cluster.wait(manager().upgrade.finish());
  await cluster.until(() => identity() !== undefined, 130_000, 1000);
  expect(identity()).toEqual([`nfs:${path}`]);
  expect(cluster.boots('web')).toBe(1);
});

it('adopts no stale copy, whether the host with the disk is up, has lost its mount or is down', async () => {
  await cluster.makeWeb({ disks: [{ path }] });
  names('local:2', [2]);
  unmount(3);
  const error = await cluster.wait(manager().startVm('web', { on: 'host-2' })).catch((it) => it);
  expect(error.message).toContain(otherDisk);
  expect(error.hint).not.toMatch(/--replaced|--on/);
  expect(await why()).toContain('a start would place it on host-1');
  await expect(replace()).rejects.toThrow('names one disk on');
  unmount(1);
  await expect(replace()).rejects.toThrow('only host-2 has');
  cluster.machine('host-1').crash();
  await cluster.run(10_000);
  await expect(replace()).rejects.toThrow('no answer from host-1');
  const text = await why();
  expect(text).toContain('Bring back host-1, which may have the disk');
  expect(text).not.toContain('--replaced');
  expect(identity()).toEqual([`nfs:${path}`]);
});

it('gives a stopped VM the new path of its disk, and of no other', async () => {
  const to = '/mnt/nfs/new.img';
  await create('db', '/mnt/nfs/db.img');
  await run();
  names(`nfs:${path}`, [1, 2, 3], to);
  await expect(change({ path: to })).rejects.toThrow('is not powered off');
  await cluster.wait(manager().stopVm('web', {}));
  await cluster.run(1000);
  await expect(change({ path: 'new.img' })).rejects.toThrow('must be absolute');
  await expect(change({ path: '/mnt/nfs/b.img' })).rejects.toThrow('names another file or device');
  await expect(change({ path: '/mnt/nfs/db.img', identity: null })).rejects.toThrow('by VM db');
  await expect(cluster.wait(manager().addDisk('web', { path: to }, null))).rejects.toMatchObject({
    hint: expect.stringContaining(`disk set web/disk0 --path ${to}`),
  });
  await change({ path: to });
  expect(manager().vm('web').spec.disks[0]).toMatchObject({ path: to, identity: [`nfs:${path}`] });
  await change({ path: '/mnt/nfs/b.img', identity: null });
  expect(identity()).toEqual(['nfs:/mnt/nfs/b.img']);
  await cluster.wait(manager().startVm('web', {}));
});

it('says that a path is missing, at creation, at a start and in why', async () => {
  await cluster.makeWeb({ disks: [{ path }] });
  unmount(1, 2, 3);
  expect((await create('db', '/mnt/db.img')).warning).toContain('can open /mnt/db.img');
  await expect(change({ path: '/mnt/new.img' })).rejects.toThrow('can open /mnt/new.img');
  const error = await cluster.wait(manager().startVm('web', {})).catch((it) => it);
  expect(error.message).toContain('No such file');
  expect(error.hint).toContain('holdfast vm why web');
  expect(await why()).toMatch(/a start would fail: its disk0.* host-3: No such file/);
});

it('predicts everywhere that a VM stays down whose disk no other host has', async () => {
  await cluster.runWeb({ disks: [{ path, unfenced: true }] });
  unmount(2, 3);
  await cluster.run(65_000);
  const { failures } = await cluster.wait(manager().capacity.whatIf({ hosts: ['host-1'] }));
  expect(failures[0].lost).toMatchObject([{ name: 'web', cause: 'storage' }]);
  const { readiness, tolerance } = await cluster.wait(manager().health.status());
  expect([readiness.isReady, tolerance.hostFailures]).toEqual([false, 0]);
  cluster.machine('host-1').crash();
  await cluster.run(20_000);
  const { findings } = await cluster.wait(manager().why.vm('web'));
  expect(findings[0].actions[0].text).toContain('Check the mounts');
});

describe('a device whose name can change hands', () => {
  const [device, stable] = ['/dev/vdb', '/dev/disk/by-path/pci-5'];
  const inBoot = (boot) => machineDeviceId('m', `${kernelNamePrefix}${boot}`);
  const make = () =>
    cluster.makeWeb({ disks: [{ path: device }], affinity: { hosts: ['host-1'], required: true } });
  const start = () => cluster.wait(manager().startVm('web', {}));
  const finish = () => cluster.wait(manager().upgrade.finish());

  async function makeInLastRelease(id) {
    cluster = await upgradedCluster();
    names(id, [1], device);
    await make();
  }

  async function expectRefusalUntilRenamed() {
    const boots = cluster.boots('web');
    await expect(start()).rejects.toMatchObject({
      code: 'path-unusable',
      hint: expect.stringContaining('`holdfast disk set web/disk0 --path PATH`'),
    });
    expect(cluster.boots('web')).toBe(boots);
    expect(await why()).toMatch(/a start would fail: .* a reboot can give that name/);
    names('wwid:own', [1], stable);
    await change({ path: stable });
    await start();
    expect(identity()).toEqual(['wwid:own']);
    expect(warnings().map(({ code }) => code)).not.toContain('vm-path-unstable');
  }

  it('is refused as a new disk', async () => {
    names(inBoot(1), [1], device);
    await expect(make()).rejects.toThrow('may mean another device after a reboot');
    unmount(1, 2, 3);
    await expect(make()).rejects.toThrow('may mean another device after a reboot');
  });

  it.each([inBoot(1), 'wwid:other'])(
    'keeps a stopped VM of the last release from starting on %s',
    async (id) => {
      await makeInLastRelease(id);
      expect(await expectWarningsInWhy(cluster)).toContain('vm-path-unstable');
      await finish();
      await cluster.run(5000);
      await expectRefusalUntilRenamed();
    },
  );

  it('serves a running guest of the last release, and its restarts until the host reboots', async () => {
    await makeInLastRelease(inBoot(1));
    await start();
    await finish();
    await cluster.until(() => identity() !== undefined, 130_000, 1000);
    expect(cluster.boots('web')).toBe(1);
    expect(await expectWarningsInWhy(cluster)).toContain('vm-path-unstable');
    cluster.machine('host-1').guest('web').exit(false, 'it crashed');
    await cluster.until(() => cluster.boots('web') === 2, 30_000);
    await cluster.wait(manager().stopVm('web', {}));
    await cluster.run(1000);
    names(inBoot(2), [1], device);
    await expectRefusalUntilRenamed();
  });
});

it('names the path of a disk that keeps a VM in the recycle bin', async () => {
  await create('web', path);
  await cluster.wait(manager().discardVm('web', { user: 'ann' }));
  names(`nfs:${path}`, [1, 2, 3], '/mnt/link.img');
  await create('db', '/mnt/link.img');
  await expect(cluster.wait(manager().bin.restore('web', {}))).rejects.toThrow(
    `The file ${path} is already used by VM db`,
  );
});
