// The rate of a drain beside a guest that keeps 8 small reads in flight, and what the drain costs that guest.

import { expect, it } from 'vitest';
import { createHa } from '../../../../src/ha/ha.ts';
import type { VirtualDisk } from '../../../../src/simulator/world/disk/disk.ts';
import type { Storage } from '../../../../src/storage/api/storage.ts';
import { Cluster, GiB, MiB } from '../../../support/cluster.ts';

const sizeBytes = 32 * MiB;
const from = { name: 'from', class: 'fast', diskBytes: 32 * GiB } as const;
/** Much smaller, so that new disks go to the other. */
const to = { name: 'to', class: 'fast', diskBytes: GiB } as const;
const apart = { name: 'apart', class: 'large', diskBytes: 32 * GiB } as const;

/** Makes a device serve one request at a time, at 125 MiB/s. Returns when it has served large requests. */
function queueOn(cluster: Cluster, device: VirtualDisk): number[] {
  const largeAtMs: number[] = [];
  let freeAtMs = 0;
  device.latencyMs = ({ kind, bytes }) => {
    if (kind === 'seek') return 0.05;
    freeAtMs = Math.max(freeAtMs, cluster.now()) + 0.5 + (8 * bytes) / MiB;
    if (bytes >= MiB) largeAtMs.push(freeAtMs);
    return freeAtMs - cluster.now();
  };
  return largeAtMs;
}

/** `neighbour`: the class of the devices that the other VM's disk is on. Null: that VM is idle. */
async function drain(neighbour: 'fast' | 'large' | null) {
  const stores: Storage[] = [];
  const cluster = await Cluster.started({
    parts: () => ({
      createHa(context) {
        stores.push(context.storage as Storage);
        return createHa(context);
      },
    }),
    hosts: 1,
    workers: [2],
    devices: [from, to, apart],
    timings: { repairIntervalMs: 200 },
  });
  const { manager, virtual } = cluster.machine('host-1');
  const make = (name: string, deviceClass: 'fast' | 'large', bytes: number) => {
    const policy = { failuresToTolerate: 0, stripes: 1, deviceClass };
    return cluster.makeWeb({ name, disks: [{ sizeBytes: bytes }], policy });
  };
  await make('db', 'fast', sizeBytes);
  await make('other', neighbour ?? 'large', MiB);
  cluster.hideHoles();
  const [, copiedAtMs = []] = [from, to, apart].map(({ name }) =>
    queueOn(cluster, virtual.device(name).disk),
  );
  const storage = stores[0] as Storage;
  const { id } = manager.vm('other');
  const epoch = await cluster.wait(storage.lock(id));
  const options = { epoch, guestRuns: false, onWritesLost() {} };
  const io = (await cluster.wait(storage.openDisks(id, options))).objectIo('disk0');
  const readAtMs: number[] = [];
  const isDone = () => copiedAtMs.length >= sizeBytes / MiB;
  const read = async (): Promise<void> => {
    while (!isDone()) await io.read(0, 4096).then(() => readAtMs.push(cluster.now()));
  };
  if (neighbour !== null) for (let count = 0; count < 8; count += 1) void read();
  await cluster.run(1000);
  const aloneReadsPerMs = readAtMs.length / 1000;
  await cluster.wait(manager.deviceDrains.start('host-1', 'from'));
  await cluster.until(isDone, 20_000, 10);
  const [firstMs = 0, lastMs = 0] = [copiedAtMs[0], copiedAtMs.at(-1)];
  const reads = readAtMs.filter((atMs) => atMs > firstMs && atMs <= lastMs).length;
  return { ms: lastMs - firstMs, guestPart: reads / (lastMs - firstMs) / aloneReadsPerMs };
}

it('is not slowed down by a guest on another device', async () => {
  const [idle, beside] = [await drain(null), await drain('large')];
  expect(idle.ms / beside.ms).toBeGreaterThan(0.8);
  expect(beside.guestPart).toBeGreaterThan(0.9);
});

it('keeps a part of the device that it shares with a guest, and leaves the guest most', async () => {
  const [idle, beside] = [await drain(null), await drain('fast')];
  expect(idle.ms / beside.ms).toBeGreaterThan(0.25);
  expect(beside.guestPart).toBeGreaterThan(0.7);
});
