// A device with a backlog of many seconds keeps its replicas as long as it makes progress, and no longer.

import { expect, it, vi } from 'vitest';
import { componentId } from '../../../../src/model/ids.ts';
import { DeviceScheduler } from '../../../../src/storage/component/scheduling/device-scheduler.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const blocks = 600;
const offsets = Array.from({ length: blocks }, (_, index) => index * block);

/** A disk whose first replica is on a device that serves one call at a time, like a spinning disk. */
async function onSerialDevice(): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ sizeBytes: blocks * block });
  const { clock } = disk.world;
  let freeAtMs = 0;
  disk.world.disk(disk.host(1)).latencyMs = () => {
    freeAtMs = Math.max(freeAtMs, clock.now()) + 10;
    return freeAtMs - clock.now();
  };
  return disk;
}

const evictions = ({ world }: DiskInHand) => world.trace.filter((one) => one.includes('copyLost'));

it.each(['reads', 'writes'])('keeps a replica whose %s wait for seconds', async (kind) => {
  const disk = await onSerialDevice();
  const beganAtMs = disk.world.clock.now();
  const requests = offsets.map((at) =>
    kind === 'reads' ? disk.read(at) : disk.write(1, at, { length: block }),
  );
  await disk.wait(Promise.all([...requests, disk.flush()]));
  expect(disk.world.clock.now() - beganAtMs).toBeGreaterThan(5000);
  expect(evictions(disk)).toEqual([]);
});

it('evicts the replica when its device stops amid the backlog', async () => {
  const disk = await onSerialDevice();
  const reads = Promise.all(offsets.map((at) => disk.read(at)));
  await disk.run(2500);
  expect(evictions(disk)).toEqual([]);
  disk.world.disk(disk.host(1)).latencyMs = () => 1e9;
  await disk.wait(reads, 6000);
  await disk.run(1000);
  expect(evictions(disk)).toHaveLength(1);
});

it('does not take reads from the page cache for progress of a hung sync', async () => {
  const disk = await DiskInHand.open();
  disk.world.disk(disk.host(1)).latencyMs = ({ kind }) => (kind === 'sync' ? 1e9 : 0.1);
  void disk.flush();
  for (let round = 0; round < 300; round += 1) {
    void disk.read();
    await disk.run(10);
  }
  expect(evictions(disk)).toHaveLength(1);
});

it('rejects the queued writes of a writer that was fenced meanwhile', async () => {
  const disk = await onSerialDevice();
  for (const at of offsets) void disk.write(1, at, { length: block });
  await disk.run(500);
  const { peer } = disk.world.running.get(disk.host(2)) ?? {};
  const take = { component: componentId('disk.m0.s0'), fence: { epoch: 9, open: 1 } };
  await disk.wait(peer?.ask(disk.host(1), 'component.take', take, 2000) as Promise<unknown>);
  const count = () => {
    const written = disk.world.disk(disk.host(1)).bytesOf('components/disk.m0.s0.data');
    return offsets.filter((at) => written[at] === 1).length;
  };
  const before = count();
  await disk.run(10_000);
  expect(before).toBeLessThan(blocks);
  expect(count()).toBe(before);
});

it('sends no more than the window of the host, and all writes across its restart', async () => {
  const windows = vi.spyOn(DeviceScheduler.prototype, 'windowBytes').mockReturnValue(4 * block);
  const queued = vi.spyOn(DeviceScheduler.prototype, 'enqueue');
  try {
    const disk = await onSerialDevice();
    await disk.wait(disk.write(1));
    const { pool } = disk.world.running.get(disk.host(1)) ?? {};
    const arrived = () => queued.mock.calls.filter(([on]) => on === pool?.devices[0]?.disk).length;
    const writes = offsets.slice(0, 100).map((at) => disk.write(2, at, { length: block }));
    await disk.run(8);
    expect(arrived()).toBe(1 + 4);
    disk.world.crash(disk.host(1), false);
    disk.world.startHost(disk.host(1));
    await disk.wait(Promise.all(writes));
    expect(evictions(disk)).toEqual([]);
    expect(disk.world.difference()).toBe(null);
  } finally {
    windows.mockRestore();
    queued.mockRestore();
  }
});

it('divides a fixed amount of queued data among many writers', async () => {
  const { world, host } = await DiskInHand.open().then((disk) => ({
    world: disk.world,
    host: disk.host(3),
  }));
  const device = world.disk(host).attach();
  const scheduler = new DeviceScheduler(world.clock, 2000);
  const ignore = () => {};
  const addWriters = (count: number) => {
    for (let index = 0; index < count; index += 1) {
      scheduler.enqueue(device, {}, 'write', block, ignore, ignore);
    }
  };
  addWriters(8);
  expect(scheduler.windowBytes(device)).toBe(null);
  addWriters(120);
  expect(scheduler.windowBytes(device)).toBe(2 * 2 ** 20);
});
