import { beforeEach, expect, it } from 'vitest';
import { DiskError } from '../../../../src/ports/disk.ts';
import { DiskInHand } from '../../../support/disk-in-hand.ts';

const block = 4096;
const at = 2 * block;
let disk: DiskInHand;
let one: ReturnType<DiskInHand['host']>;

/** All data is flushed, and the other copy is away for good. An hour ago the device once needed 800 ms for each read to
 * say that it does not give back a block. */
beforeEach(async () => {
  disk = await DiskInHand.open({}, 1);
  one = disk.host(1);
  await disk.writeAndFlush(7, 0, { length: 6 * block });
  disk.world.crash(disk.host(2), true);
  await disk.wait(disk.write(7, 0, { length: block }));
  const end = disk.unreadable(one, [at], 800);
  expect(await disk.wait(disk.read(at))).toBe('bad-block');
  end();
  await disk.run(3_600_000);
});

it('control: it can be read again', async () => {
  expect(await disk.wait(disk.read(at))).toBe(7);
});

it('a single error that passes does not cost the rest of a block that is written in part', async () => {
  let left = 1;
  disk.world.disk(one).fault = ({ kind, file, offset }) => {
    if (kind !== 'read' || !file.endsWith('.data') || offset !== at || left === 0) return null;
    left -= 1;
    return new DiskError('failed', 'injected');
  };
  await disk.wait(disk.write(9, at + 512, { length: 512 }));
  await disk.run(60_000);
  expect(left).toBe(0);
  expect(await disk.wait(disk.read(at))).toBe(7);
});

it('a guest that reads while the whole device is in trouble waits, and gets it', async () => {
  const device = disk.world.disk(one);
  device.fault = () => new DiskError('failed', 'injected');
  const found = disk.read(at);
  await disk.run(5000);
  device.fault = () => null;
  expect(await disk.wait(found)).toBe(7);
});

it('a write to a part of it while nothing can be read for a moment leaves the rest', async () => {
  const device = disk.world.disk(one);
  device.fault = ({ kind }) => (kind === 'read' ? new DiskError('failed', 'injected') : null);
  const written = disk.write(9, at + 512, { length: 512 });
  await disk.run(5000);
  device.fault = () => null;
  await disk.wait(written);
  await disk.run(60_000);
  expect(await disk.wait(disk.read(at))).toBe(7);
});

it('a guest that reads while the device is busy for a moment gets it', async () => {
  const device = disk.world.disk(one);
  const { latencyMs } = device;
  device.latencyMs = (op) =>
    op.kind === 'read' && op.file.endsWith('.data') ? 1200 : latencyMs(op);
  expect(await disk.wait(disk.read(at))).toBe(7);
});
