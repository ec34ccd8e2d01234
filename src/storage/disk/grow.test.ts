import { expect, it } from 'vitest';
import { DiskInHand } from '../../../test/support/disk-in-hand.ts';
import { componentId } from '../../model/ids.ts';
import { components } from '../../model/record.ts';
import { replaced, withMirror, withTarget } from './record-steps.ts';

const KiB = 1024;
const small = { sizeBytes: 32 * KiB, stripeBytes: 4 * KiB };

it('the only replica keeps its data if it loses power at any call of its growth', async () => {
  const sizes = new Set<number>();
  for (let calls = 0, hasStruck = true; hasStruck; calls += 1) {
    const disk = await DiskInHand.open({ ...small, copies: 1 });
    const { world } = disk;
    const host = disk.host(1);
    await disk.wait(disk.write(1, 28 * KiB, { fua: true }));
    const device = world.disk(host);
    let left = calls;
    device.fault = () => {
      if (left-- === 0) world.clock.after(0, () => world.crash(host, true));
      return null;
    };
    disk.opened?.grow(64 * KiB, false).catch(() => undefined);
    await disk.run(200);
    hasStruck = left < 0;
    left = -1;
    world.crash(disk.host(3), false); // the writer would complete the growth
    world.startHost(disk.host(3));
    if (hasStruck) world.startHost(host);
    await disk.run(200);
    world.open(disk.host(2), false, false);
    await disk.run(400);
    expect(disk.opened).not.toBeNull();
    const { sizeBytes } = world.record;
    sizes.add(sizeBytes);
    if (sizeBytes > small.sizeBytes) {
      expect(await disk.wait(disk.read(32 * KiB))).toBe(0);
      await disk.wait(disk.write(2, 32 * KiB));
    }
    expect([calls, await disk.wait(disk.read(28 * KiB))]).toEqual([calls, 1]);
  }
  expect([...sizes]).toEqual([32 * KiB, 64 * KiB]);
});

it('the record refuses components that were planned before the disk grew', async () => {
  const disk = await DiskInHand.open(small);
  const { blueprint } = disk.world.record;
  const late = { ...components(blueprint)[0]!, id: componentId('late') };
  await disk.wait(disk.opened!.grow(64 * KiB, false));
  const { record } = disk.world;
  const [kept, lost] = components(record.blueprint);
  const { fence } = record;
  expect(withMirror(record, fence, [late])).toBeNull();
  expect(withMirror(record, fence, [{ ...late, sizeBytes: 64 * KiB }])).not.toBeNull();
  expect(withTarget(record, fence, { ...blueprint, mirrors: [{ stripes: [late] }] })).toBeNull();
  expect(replaced({ ...record, inSync: [kept!.id] }, fence, lost!.id, late)).toBeNull();
});
