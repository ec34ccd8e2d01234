// The copies of an aborted restriping may have the last good bytes of a block.

import { expect, it } from 'vitest';
import { MiB } from '../../../support/cluster.ts';
import { single, site } from './small-drives.ts';

it('keeps them if a block of the only replica has rotted since it was copied', async () => {
  const { cluster, asked, open } = await site();
  const request = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: 12 * MiB }], policy: single };
  await cluster.wait(asked().createVm({ name: 'a', ...request }));
  const disk = await open('a');
  await cluster.wait(disk.fillTo(12));
  await cluster.run(12_000);
  const object = () => asked().object('a/disk0');
  const [source] = object().components;
  const { name, virtual } = cluster.machine('host-1');
  const drives = virtual.devices.map((one) => one.disk);
  const usedBytes = () => drives.reduce((sum, one) => sum + one.usedBytes, 0);
  for (const one of drives) one.slowerByMs = 50;
  await cluster.wait(asked().setDiskPolicy('a', 'disk0', { ...single, stripes: 2 }));
  await cluster.until(() => usedBytes() > 16 * MiB, 20_000, 1);
  virtual.device(source?.device ?? '').disk.damage(`components/${source?.component}.data`, 0);
  for (const one of drives) one.isFull = true;
  await cluster.until(() => object().retired !== undefined, 10_000, 1);
  for (const one of drives) one.isFull = false;
  await cluster.wait(asked().setDiskPolicy('a', 'disk0', single));
  await cluster.run(20_000);
  expect(object()).toMatchObject({ components: [{}], unreadableBytes: 4096, retired: [{}, {}] });

  await cluster.wait(asked().acceptBlocks('a', 'disk0', name, null));
  await cluster.until(() => object().retired === undefined, 60_000, 500);
  await disk.verify();
});
