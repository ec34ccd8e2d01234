// Reading a VM that has snapshots without its guest. Simulated hosts serve a chain of layers only for reading, so
// test/e2e/disk-serve.test.ts checks writes to one.

import { expect, it } from 'vitest';
import type { HoldfastError } from '../../../../src/model/errors.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { WebOnCeph } from '../ceph/web-on-ceph.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const program = { receive: (callback: () => void) => callback() };
const whole = { disk: 'disk0', socket: '/s/web.sock', readOnly: false, onEnded() {} };

it('never serves the base of a chain as if it were the disk', async () => {
  const { cluster, owner, create } = await webWithSnapshots(false);
  await create('one');
  // The invariants demand that this client's writes reach the top layer.
  await cluster.wait(owner.virtual.useDisk('web', 'disk0', 3000));
  await cluster.run(4000);
  const layer = { ...whole, disk: owner.manager.vm('web').spec.disks.at(-1)?.name ?? '' };
  await expect(cluster.wait(owner.manager.serveDisk('web', layer))).rejects.toThrow('has no disk');
});

it('gives a VM with layers no standby guest', async () => {
  const { cluster, create } = await webWithSnapshots(true);
  await create('one');
  await cluster.run(3000);
  cluster.world.isolate('both', 'host-1');
  let standbys = 0;
  const isRestarted = (): boolean => {
    for (const { incoming } of cluster.world.machines) standbys += incoming.size;
    return cluster.boots('web') === 2;
  };
  await cluster.until(isRestarted, 20_000, 10);
  expect(standbys).toBe(0);
});

it('serves RBD snapshots to several readers, holds the VM for them, and ends with its guest', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph, manager } = web;
  const owner = cluster.machine('host-1');
  const image = ceph.image(`holdfast-${manager.vm('web').id}-disk0`);
  const endings: HoldfastError[] = [];
  const serve = (snapshot: string, on = owner) => {
    const request = { ...whole, snapshot, socket: `/s/${snapshot}.sock` };
    const onEnded = (reason: HoldfastError) => void endings.push(reason);
    return cluster.wait(on.manager.serveDisk('web', { ...request, onEnded }));
  };
  async function markOf(snapshot: string): Promise<number | undefined> {
    const socket = `/s/${snapshot}.sock`;
    const client = new NbdClient(cluster.world.time, owner.virtual.streams, socket, program);
    const read = new Promise<number | undefined>((done) =>
      client.read(15 * MiB, 4096, (data) => done(data[0])),
    );
    return cluster.wait(read).finally(() => client.close());
  }
  for (const mark of [1, 2]) {
    image.data.write(15 * MiB, Uint8Array.of(mark));
    await cluster.wait(manager.snapshots.create('web', { name: `s${mark}` }, null));
    await cluster.run(3000);
  }
  image.data.write(15 * MiB, Uint8Array.of(3));

  await expect(serve('s1', cluster.machine('host-2'))).rejects.toThrow('runs on host-1');
  const [first] = [await serve('s1'), await serve('s2')];
  expect([await markOf('s1'), await markOf('s2')]).toEqual([1, 2]);
  await cluster.wait(first.finish());
  const { id } = await cluster.wait(manager.snapshots.remove('web', 's2', null));
  await web.writes();
  expect((await cluster.wait(manager.tasks.get(id))).error?.message).toContain('is being read');

  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  expect(endings.map(({ code }) => code)).toEqual(['not-running']);

  // The VM is off now, and its lease outlasts a partition.
  const last = await serve('s2');
  cluster.world.isolate('both', 'host-1');
  await cluster.run(4000);
  cluster.world.heal('both');
  await cluster.run(15_000);
  await expect(cluster.wait(manager.startVm('web', {}))).rejects.toThrow('disk serve');
  await cluster.wait(last.finish());
  await cluster.wait(manager.startVm('web', {}));
});

it('serves a snapshot on another host right after the VM has stopped', async () => {
  const { cluster, owner, other, create } = await webWithSnapshots(true);
  await create('one');
  await cluster.run(3000);
  await cluster.wait(owner.manager.stopVm('web', { force: true }));
  const service = other().serveDisk('web', { ...whole, readOnly: true, snapshot: 'one' });
  await expect(cluster.wait(service)).resolves.toBeDefined();
});
