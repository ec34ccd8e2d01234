// Operations that copy data leave the last part of each device to the guests.

import { expect, it } from 'vitest';
import { MiB, webWithSnapshots } from '../snapshots/web-with-snapshots.ts';

it('stops imports when a device reaches its limit, and the guests go on', async () => {
  const web = await webWithSnapshots(true);
  const { cluster, owner } = web;
  const disk = { sizeBytes: 8 * MiB };
  const imports = [
    await cluster.wait(
      owner.manager.importVm({ name: 'new', memoryBytes: 96 * MiB, disks: [disk] }),
    ),
    await cluster.wait(owner.manager.importDisk('web', disk, null)),
  ];
  await web.leaveRoom(-MiB);
  for (const { done } of imports) {
    await expect(cluster.wait(done)).rejects.toThrow('has run short of space');
  }
  await web.writes();
  await cluster.until(() => web.components() === 4, 20_000);
});

it('stops saving memory when a device reaches its limit', async () => {
  const web = await webWithSnapshots(true);
  await web.leaveRoom(400 * MiB);
  const saved = web.cluster.wait(web.snapshots().create('web', { memory: true }, null));
  await saved;
  await web.cluster.until(() => web.components() === 10, 5000, 1);
  await web.leaveRoom(-MiB);
  expect(await web.outcome(saved)).toMatch(/has run short of space|which has room for/);
  await web.writes();
  await web.cluster.until(() => web.components() === 4, 20_000);
  expect([web.listed(), web.cluster.boots('web')]).toEqual([[], 1]);
});
