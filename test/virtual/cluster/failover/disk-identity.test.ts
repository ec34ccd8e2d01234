// A disk at a path is known by what the path names, at creation, start, migration and failover.

import { beforeEach, expect, it, vi } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { upgradedCluster } from '../../../support/upgrades.ts';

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
  await cluster.wait(manager().changeVm('web', { disks: { disk0: { identity: null } } }));
  await expect(start()).rejects.toThrow('names one disk on');
  names('nfs:new', [3]);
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
  const replace = () =>
    cluster.wait(manager().changeVm('web', { disks: { disk0: { identity: null } } }));
  await expect(replace()).rejects.toThrow('VM web is not powered off');
  cluster.world.isolate('both', 'host-1');
  await cluster.run(20_000);
  await expect(replace()).rejects.toThrow('VM web is not powered off');
  await cluster.wait(manager().stopVm('web', {}));
  await cluster.run(1000);
  await replace();
  expect(identity()).toBeUndefined();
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
