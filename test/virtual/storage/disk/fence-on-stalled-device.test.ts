// A device stalls, then fails its syncs, and one read takes far longer than all else. Takes of the component wait for
// that read, while it is opened anew. When the read has ended they must not write into the head of the new opening.

import { expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { Device } from '../../../../src/storage/devices/pool.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

async function afterAStall(copies: number): Promise<DiskInHand> {
  const disk = await DiskInHand.open({ copies });
  const device = disk.world.disk(disk.host(1));
  const { latencyMs, fault } = device;
  device.latencyMs = ({ kind, file }) => {
    if (kind === 'read' && file.endsWith('.data')) return 40_000;
    return kind === 'sync' ? 15_000 : 1;
  };
  device.fault = ({ kind }) => (kind === 'sync' ? new DiskError('failed', 'it stalls') : null);
  void disk.read();
  void disk.write(1, 4096);
  void disk.flush();
  await disk.run(15_500);
  Object.assign(device, { latencyMs, fault });
  return disk;
}

async function restart(disk: DiskInHand): Promise<void> {
  disk.world.crash(disk.host(1), false);
  disk.world.startHost(disk.host(1));
  await disk.run(3000);
}

it('keeps the newest fence', async () => {
  const disk = await afterAStall(2);
  disk.world.open(disk.host(2));
  await disk.run(60_000);
  expect(disk.world.record).toMatchObject({ fence: { epoch: 2 }, inSync: { length: 2 } });
  await restart(disk);
  const take = { component: 'disk.m0.s0', fence: { epoch: 1, open: 1 } };
  const { peer } = disk.world.running.get(disk.host(2)) ?? {};
  const taken = peer?.ask(disk.host(1), 'component.take', take, 5000) as Promise<unknown>;
  await expect(disk.wait(taken)).rejects.toMatchObject({ code: 'fenced' });
});

it('has lost nothing when its daemon is restarted later', async () => {
  const disk = await afterAStall(1);
  await disk.run(60_000);
  const losses = () => disk.world.trace.filter((line) => line.includes('writes lost')).length;
  const before = losses();
  await disk.writeAndFlush(2);
  await disk.wait(disk.write(3));
  await restart(disk);
  expect(losses()).toBe(before);
});

it('is no sign of another writer where the daemon with the copy ends meanwhile', async () => {
  const disk = await DiskInHand.open({ copies: 1 });
  const { store, pool } = disk.world.running.get(disk.host(1)) ?? {};
  disk.world.disk(disk.host(1)).latencyMs = ({ kind }) => (kind === 'read' ? 1000 : 1);
  void disk.read();
  await disk.run(100);
  disk.world.open(disk.host(2));
  await disk.run(100);
  void store?.close(pool?.devices[0] as Device);
  await disk.run(10_000);
  expect(disk.world.trace.at(-2)).toContain('no in-sync replica responds');
});
