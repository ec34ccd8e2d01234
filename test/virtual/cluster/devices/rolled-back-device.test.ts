// A disk that is put back from an image has forgotten what it promised since. Its host is told so by the others before
// anything rests on it.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';

const further = { name: 'nvme', class: 'fast', diskBytes: 2 ** 34 } as const;

async function running(devices: readonly (typeof further)[] = []): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 3, devices, timings: { agingIntervalMs: 1000 } });
  const deviceClass = devices[0]?.class ?? 'large';
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB, policy }] });
  return cluster;
}

function storeOf(cluster: Cluster, host: string, by = 'host-1') {
  const asked = cluster.machine(by).host;
  return asked?.manager.hosts().find(({ name }) => name === host);
}

it('is not used, and the host goes on without a store', async () => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-2');
  virtual.disk.takeImage();
  await cluster.run(3000);
  virtual.restoreDisk(virtual);
  await cluster.until(() => storeOf(cluster, 'host-2')?.storage === 'failed', 10_000);
  expect(storeOf(cluster, 'host-2')?.problem).toMatch(/older than host-\d remembers/);
  // It says so itself from now on, whatever the others still know.
  for (const { virtual } of cluster.machines) virtual.killDaemon();
  for (const { virtual } of cluster.machines) virtual.startDaemon();
  await cluster.run(5000);
  expect(storeOf(cluster, 'host-2')?.storage).toBe('failed');
  virtual.replaceDisk();
  await cluster.until(() => storeOf(cluster, 'host-2')?.storage === 'reachable', 10_000);
});

it('is not used, though it was full when the image was taken', async () => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-2');
  virtual.disk.isFull = true;
  await cluster.run(3000);
  virtual.disk.takeImage();
  await cluster.run(3000);
  virtual.restoreDisk(virtual);
  await cluster.until(() => storeOf(cluster, 'host-2')?.storage === 'failed', 10_000);
});

it('is found out after all hosts were off', async () => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-2');
  virtual.disk.takeImage();
  await cluster.run(5000);
  for (const { virtual } of cluster.machines) virtual.cutPower();
  virtual.disk.restore(virtual.disk);
  for (const { virtual } of cluster.machines) virtual.powerOn();
  await cluster.until(() => storeOf(cluster, 'host-2')?.storage === 'failed', 10_000);
});

it('is found out by who remembers, however long it has lived on', async () => {
  const cluster = await running();
  // The only replica that is up is rolled back, and no host that is up knows better.
  cluster.allowViolation('no-lost-write', 'flushed-is-durable');
  const [first, second, third] = cluster.machines.map(({ virtual }) => virtual);
  third?.cutPower();
  second?.disk.takeImage();
  await cluster.run(5000);
  first?.cutPower();
  second?.cutPower();
  second?.disk.restore(second.disk);
  second?.powerOn();
  third?.powerOn();
  await cluster.run(10_000);
  second?.killDaemon();
  second?.startDaemon();
  await cluster.run(10_000);
  expect(storeOf(cluster, 'host-2', 'host-3')?.storage).toBe('reachable');
  first?.powerOn();
  await cluster.until(() => storeOf(cluster, 'host-2', 'host-3')?.storage === 'failed', 10_000);
});

it('is taken with those of all other hosts, if they are to forget', async () => {
  const cluster = await running();
  // The whole cluster is restored from images, which discards later writes.
  cluster.allowViolation('no-lost-write', 'flushed-is-durable');
  const machines = cluster.machines.map(({ virtual }) => virtual);
  for (const { disk } of machines) {
    disk.takeImage();
    await cluster.run(3000);
  }
  const putBack = (files: readonly string[]) => {
    for (const machine of machines) machine.cutPower();
    for (const { disk } of machines) {
      disk.restore(disk);
      for (const file of files) disk.files.delete(file);
    }
    for (const machine of machines) machine.powerOn();
  };
  const hosts = ['host-1', 'host-2', 'host-3'];
  const used = () => hosts.filter((host) => storeOf(cluster, host)?.storage === 'reachable');
  putBack([]);
  await cluster.until(() => used().join() === 'host-3', 10_000);
  putBack(['age']);
  await cluster.run(10_000);
  expect(used()).toEqual(hosts);
});

it('is given up alone where it is a further device', async () => {
  const cluster = await running([further]);
  const { disk } = cluster.machine('host-2').virtual.device('nvme');
  disk.takeImage();
  await cluster.run(3000);
  disk.restore(disk);
  const nvme = () => storeOf(cluster, 'host-2')?.devices.find(({ name }) => name === 'nvme');
  await cluster.until(() => /older than/.test(nvme()?.problem ?? ''), 20_000);
  expect(storeOf(cluster, 'host-2')?.storage).toBe('reachable');
  await cluster.run(5000);
  expect(cluster.running('web')).toEqual(['host-1']);
});

it('is found out by the other device of its host, where nobody else is there', async () => {
  const cluster = await running([further]);
  const { virtual } = cluster.machine('host-2');
  virtual.disk.takeImage();
  await cluster.run(3000);
  for (const { virtual } of cluster.machines) virtual.cutPower();
  virtual.disk.restore(virtual.disk);
  virtual.powerOn();
  await cluster.until(() => storeOf(cluster, 'host-2', 'host-2')?.storage === 'failed', 10_000);
});

it('is no matter where the newest is put back, however often', async () => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-2');
  for (let round = 0; round < 4; round += 1) {
    virtual.cutPower();
    await cluster.run(500 * round);
    virtual.powerOn();
    await cluster.run(2000);
    expect(storeOf(cluster, 'host-2')?.storage).toBe('reachable');
  }
});

it('is not what a further device is taken for that comes back with its age damaged', async () => {
  const cluster = await running([further]);
  const { disk } = cluster.machine('host-2').virtual.device('nvme');
  const nvme = () => storeOf(cluster, 'host-2')?.devices.find(({ name }) => name === 'nvme');
  const isUsed = () => nvme()?.problem === null;
  await cluster.run(5000);
  disk.damage('age', 10);
  disk.pull();
  await cluster.until(() => !isUsed(), 20_000);
  disk.isPulled = false;
  await cluster.until(isUsed, 20_000);
  await cluster.run(10_000);
  expect(nvme()?.problem).toBe(null);
});

it('is found out though the age of the device was damaged before', async () => {
  const cluster = await running();
  const { virtual } = cluster.machine('host-2');
  const restart = async () => {
    virtual.killDaemon();
    virtual.startDaemon();
    await cluster.run(5000);
  };
  virtual.disk.damage('age', 10);
  await restart();
  expect(storeOf(cluster, 'host-2')?.storage).toBe('reachable');
  virtual.disk.takeImage();
  await restart();
  virtual.restoreDisk(virtual);
  await cluster.until(() => storeOf(cluster, 'host-2')?.storage === 'failed', 10_000);
});
