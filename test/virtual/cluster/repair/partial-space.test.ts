// A partial replica gives way to a whole one, but only if that then fits.

import { expect, it } from 'vitest';
import { limits } from '../../../../src/model/limits.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const timings = { partialDelayMs: 2000, repairDelayMs: 30_000 };
const sizeBytes = 8 * MiB;

/** Each VM has a full disk on host-1 and host-2. Then host-2 dies, and three quarters of each disk are written again. */
async function outage(vms: readonly string[], options = {}) {
  const cluster = await Cluster.started({ hosts: 3, timings, ...options });
  const [one, two, three] = cluster.machines;
  // The smallest host gets no replica.
  three.disk.capacityBytes = 1024 * MiB;
  await cluster.run(2000);
  const clients: NbdClient[] = [];
  const write = (client: NbdClient, fill: number, bytes: number) =>
    cluster.wait(new Promise((done) => client.write(0, Buffer.alloc(bytes, fill), true, done)));
  for (const name of vms) {
    const storageHosts = ['host-1', 'host-2', 'host-3'];
    const request = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes }], storageHosts };
    await cluster.wait(one.manager.createVm(request));
    const served = { disk: 'disk0', socket: `/s/${name}.sock`, readOnly: false, onEnded() {} };
    await cluster.wait(one.manager.serveDisk(name, served));
    const program = { receive: (callback) => callback() };
    clients.push(new NbdClient(cluster.world.time, one.virtual.streams, served.socket, program));
    await write(clients.at(-1), 1, sizeBytes);
  }
  await cluster.run(6000);
  two.crash();
  for (const client of clients) await write(client, 2, 6 * MiB);
  const disks = () => vms.map((name) => one.manager.object(`${name}/disk0`));
  const isCovered = (disk) => disk.partials?.[0].state === 'active';
  await cluster.until(() => disks().every(isCovered), 20_000, 500);
  const copies = (disk) => disk.components.filter(({ state }) => state === 'active').length;
  return { cluster, disks, isCovered, copies };
}

/** Leaves so much room below `fullAtPercent`, if the device has none of these partial replicas. */
function limit(disk, partialsBytes: number, roomBytes: number): void {
  disk.capacityBytes = Math.ceil(
    (disk.usedBytes - partialsBytes + roomBytes) / (limits.fullAtPercent / 100),
  );
}

it('gives way to the rebuild', async () => {
  const { cluster, disks, copies } = await outage(['a']);
  limit(cluster.machine('host-3').disk, 6 * MiB, 11 * MiB);
  await cluster.until(() => copies(disks()[0]) === 2, 150_000, 1000);
  expect(disks()[0].components.map(({ host }) => host)).toContain('host-3');
});

it('gives way together with others only when the host of their bases is removed', async () => {
  const { cluster, disks, isCovered, copies } = await outage(['a', 'b', 'c']);
  const three = cluster.machine('host-3');
  limit(three.disk, 18 * MiB, 19.5 * MiB);
  await cluster.run(60_000);
  expect(disks().map(isCovered)).toEqual([true, true, true]);
  await cluster.wait(three.manager.removeHost('host-2', { force: true }));
  const rebuilt = () => disks().filter((disk) => copies(disk) === 2).length;
  await cluster.until(() => rebuilt() === 2, 150_000, 1000);
});

it('stays if the rebuild would not fit without it', async () => {
  const { cluster, disks, isCovered, copies } = await outage(['a']);
  const [{ partials }] = disks();
  limit(cluster.machine('host-3').disk, 6 * MiB, 7 * MiB);
  await cluster.run(100_000);
  expect(disks().map((disk) => [isCovered(disk), copies(disk)])).toEqual([[true, 1]]);
  expect(disks()[0].partials).toEqual(partials);
});

it('gives way to a twin on the last of two nodes', async () => {
  const devices = ['d1', 'd2'].map((name) => ({ name, class: 'large', diskBytes: 1024 * MiB }));
  const { cluster, disks, copies } = await outage(['a'], { witnesses: ['host-3'], devices });
  const { virtual } = cluster.machine('host-1');
  virtual.disk.capacityBytes = virtual.disk.usedBytes + 7 * MiB;
  limit(virtual.device(disks()[0].partials[0].device).disk, 6 * MiB, 12 * MiB);
  await cluster.until(() => copies(disks()[0]) === 2, 150_000, 1000);
  expect(disks()[0].partials).toBeUndefined();
});
