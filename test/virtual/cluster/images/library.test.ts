// The image library on a simulated cluster: copies are whole, whichever host fails.

import { expect, it } from 'vitest';
import type { DiskRequest } from '../../../../src/manager/api.ts';
import { Control } from '../../../../src/model/operations/control.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { ServedDisk } from '../../../../src/ports/guests.ts';
import { scenarioCeph } from '../../../../src/scenario/cluster.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { connectOnce } from '../../../../src/simulator/world/copies/connection.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const sizeBytes = 8 * MiB;
const offsets = [0, 1, 2, 3, 4, 5, 7].map((at) => at * MiB);
const blockAt = (offset: number) => new Uint8Array(4096).fill(1 + offset / MiB);
const vm = (name: string, disk: DiskRequest = { from: 'image:base' }) => ({
  name,
  memoryBytes: 96 * MiB,
  disks: [disk],
});

async function library(hosts = 3) {
  const cluster = new Cluster({ hosts });
  await cluster.start();
  const { manager } = cluster.machine('host-1');
  function connect(host: string, disks: readonly ServedDisk[]) {
    const { socket, name } = disks[0] as ServedDisk;
    return cluster.wait(connectOnce(cluster.machine(host).virtual.streams, socket, name));
  }
  async function add(name: string, kind: 'disk' | 'iso') {
    const work = await cluster.wait(manager.images.begin({ name, kind, sizeBytes, source: name }));
    const client = await connect('host-1', work.disks);
    for (const offset of offsets) await cluster.wait(client.write(offset, blockAt(offset)));
    work.finish();
    await cluster.wait(work.done);
    await cluster.run(3000);
    return manager.images.show(name);
  }
  /** An import shows what the host has copied. */
  async function expectCopy(host: string, progress = (): void => {}, placement = {}) {
    const request = { ...vm('copy'), allowDegraded: true, ...placement };
    const work = await cluster.wait(
      cluster.machine(host).manager.importVm(request, { control: new Control(), progress }),
    );
    const client = await connect(host, work.disks);
    for (const at of offsets)
      expect(Buffer.compare(await cluster.wait(client.read(at, 4096)), blockAt(at))).toBe(0);
  }
  async function ended(begun: Promise<Task>): Promise<Task> {
    for (let task = await cluster.wait(begun); ; await cluster.run(200)) {
      task = await cluster.wait(manager.tasks.get(task.id));
      if (hasTaskEnded(task)) return task;
    }
  }
  return { cluster, manager, add, expectCopy, ended, base: await add('base', 'disk') };
}

it('serves all hosts at once, and is no VM', async () => {
  const { cluster, manager, base, add } = await library();
  await cluster.wait(
    Promise.all(cluster.machines.map((one) => one.manager.createVm(vm(one.name)))),
  );
  const namesake = await cluster.wait(manager.createVm(vm('base')));
  expect(namesake.spec).toMatchObject({ boot: 'disk', disks: [{ sizeBytes }] });
  expect(manager.status().vms.total).toBe(4);
  expect(await cluster.wait(manager.listVms())).toHaveLength(4);
  await expect(cluster.wait(manager.changeVm(base.id, { template: false }))).rejects.toThrow(
    'not a VM',
  );
  await expect(add('Base', 'iso')).rejects.toThrow('There is an image named base already');
  await cluster.wait(manager.images.remove('base'));
  expect(manager.images.list()).toEqual([]);
  expect(manager.objects({})).toHaveLength(8);
});

it('refuses what does not fit, and leaves nothing of a cancelled copy', async () => {
  const { cluster, manager, add } = await library();
  await add('tools', 'iso');
  for (const [request, text] of [
    [vm('a', { from: 'image:tools' }), 'is an ISO image'],
    [vm('a', { from: 'image:none' }), 'has no image none'],
    [vm('a', { from: 'image:base', sizeBytes: MiB }), 'does not fit'],
    [vm('a', { from: 'image:base', scratch: true }), 'not allowed'],
    [{ ...vm('a'), cdrom: { from: 'image:base' } }, 'is a disk image'],
  ] as const) {
    await expect(cluster.wait(manager.createVm(request))).rejects.toThrow(text);
  }
  const control = new Control();
  const cancelled = manager.createVm(vm('a'), { control, progress: () => control.cancel() });
  await expect(cluster.wait(cancelled)).rejects.toThrow('cancelled');
  expect(manager.vms()).toEqual([]);
});

it.each([0, 1])('copies on when the host of replica %i fails', async (index) => {
  const { cluster, base, expectCopy } = await library(4);
  const victim = cluster.machine(base.hosts[index] as string);
  const hosts = cluster.machines.filter((one) => one !== victim).map(({ name }) => name);
  const reader = hosts.find((name) => !base.hosts.includes(name)) as string;
  await expectCopy(reader, () => void (victim.host && victim.crash()), { hosts });
  expect(victim.host).toBeNull();
  const state = () => cluster.machine(reader).manager.images.show('base').state;
  await cluster.until(() => state() === 'degraded', 30_000);
});

it('reads a damaged block from another replica, and never copies one', async () => {
  const { cluster, manager, base, expectCopy } = await library();
  const [first = '', second = ''] = base.hosts;
  expect(cluster.machine(first).disk.corrupt(100).length).toBeGreaterThan(0);
  await expectCopy(first);
  cluster.machine(second).disk.corrupt(100);
  await expect(cluster.wait(manager.createVm(vm('b')))).rejects.toThrow('damaged in all');
});

it('gives a VM a further disk and an ISO, whose space an eject frees', async () => {
  const { cluster, manager, add, ended } = await library();
  await add('tools', 'iso');
  await cluster.addCeph();
  await cluster.wait(manager.createVm(vm('web')));
  const onCeph = { from: 'image:base', storage: scenarioCeph.storage };
  await cluster.wait(manager.createVm(vm('db', onCeph)));
  expect(await ended(manager.addDisk('web', onCeph, null))).toMatchObject({
    result: { disk: 'disk1' },
  });
  const labels = () => manager.objects({ vm: 'web' }).map(({ label }) => label);
  for (const _ of ['into an empty drive', 'in the place of another']) {
    expect((await ended(manager.insertIso('web', 'cdrom2', 'image:tools', null))).error).toBeNull();
    expect(labels()).toEqual(['namespace', 'disk0', 'cdrom2']);
  }
  await cluster.wait(manager.changeVm('web', { bootOrder: ['cdrom2', 'disk'] }));
  expect((await ended(manager.ejectIso('web', 'cdrom2', null))).error).toBeNull();
  expect(labels()).toEqual(['namespace', 'disk0']);
  expect((await cluster.wait(manager.changeVm('web', { cpus: 2 }))).spec.drives).toEqual([
    'cdrom',
    'cdrom2',
  ]);
});
