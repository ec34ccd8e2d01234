// A block that is known to be bad is overwritten as a whole. Whatever ends the daemon or the machine, the block has the
// new data afterwards or is still known to be bad. Once the write was acknowledged, it has the new data.

import { beforeEach, expect, it } from 'vitest';
import { componentId, epoch, objectId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { PageCache } from '../../../../src/storage/component/checksum-cache.ts';
import type { OpenComponent } from '../../../../src/storage/component/component.ts';
import { openComponent } from '../../../../src/storage/component/component.ts';
import { createComponentFiles } from '../../../../src/storage/component/files.ts';
import { crowd } from '../../../support/full-page-cache.ts';
import { TestDisk, VirtualClock } from '../../../support/virtual-ports.ts';

const name = 'disk.m0.s0';
const file = `components/${name}.data`;
const block = 4096;
const perPage = 1024;
const sizeBytes = 2 * perPage * block;
const bad = (perPage + 2) * block; // its entry is in the second page of the table
let clock: VirtualClock;
let device: TestDisk;
let component: OpenComponent;
let token: string;
let cache: PageCache;
let opening = 0;

async function open(): Promise<void> {
  cache = new PageCache();
  opening += 1;
  component = await clock.wait(
    openComponent(device.attach(), name, () => `token-${opening}`, false, cache),
  );
  ({ token } = (await clock.wait(component.fence({ epoch: epoch(opening), open: 1 }))).response);
}
const send = (value: number, at: number, length = block) =>
  new Promise<unknown>((resolve) =>
    component.write(token, at, new Uint8Array(length).fill(value), false, (e) =>
      resolve(e?.code ?? null),
    ),
  );
const flush = () =>
  new Promise<unknown>((resolve) => component.flush(token, (e) => resolve(e?.code ?? null)));
/** Reads as the mirror does: an unsettled block is adopted if no other copy has it. */
const read = async (at: number) => {
  const once = (adopt: boolean) =>
    clock.wait(
      new Promise<unknown>((resolve) =>
        component.read(token, at, block, adopt, (e, bytes) => resolve(e?.code ?? bytes[0])),
      ),
    );
  const first = await once(false);
  return first === 'unsettled-block' ? once(true) : first;
};

beforeEach(async () => {
  clock = new VirtualClock();
  device = new TestDisk(clock);
  opening = 0;
  const meta = {
    component: componentId(name),
    object: objectId('disk'),
    sizeBytes,
    fence: { epoch: epoch(0), open: 0 },
  };
  await clock.wait(createComponentFiles(device.attach(), meta));
  await open();
  expect(await clock.wait(send(7, bad, 2 * block))).toBe(null);
  expect(await clock.wait(flush())).toBe(null);
  // The block can not be read, and is written in part. So the rest of it is lost, and known to be.
  device.fault = ({ kind, file: of, offset, bytes }) =>
    kind === 'read' && of === file && offset < bad + block && offset + bytes > bad
      ? new DiskError('failed', 'injected')
      : null;
  expect(await clock.wait(send(9, bad + 512, 512))).toBe(null);
  device.fault = () => null;
  expect(await clock.wait(flush())).toBe(null);
  expect(await read(bad)).toBe('bad-block');
});

it('a flushed write is there after a loss of power, though the device was full', async () => {
  const table0 = sizeBytes;
  const { fitting } = device;
  let isFull = true;
  // There is no space for the first page of the table, which was never written.
  device.fitting = (of, offset, bytes) =>
    isFull && offset === table0 ? 0 : fitting.call(device, of, offset, bytes);
  expect(await clock.wait(send(3, 0))).toBe(null);
  // The last copy asks again and again.
  for (let times = 0; times < 3; times += 1)
    expect(await clock.wait(send(5, bad))).toBe('disk-full');
  isFull = false;
  expect(await clock.wait(send(5, bad))).toBe(null);
  expect(await clock.wait(flush())).toBe(null);
  expect(await read(bad)).toBe(5);
  device.cutPower('lose');
  await open();
  expect(await read(0)).toBe(3);
  expect(await read(bad)).toBe(5);
});

it('an acknowledged write is there when the daemon was killed, though its table was refused once', async () => {
  const { fitting } = device;
  let left = 1;
  device.fitting = (of, offset, bytes) =>
    offset >= sizeBytes && left-- > 0 ? 0 : fitting.call(device, of, offset, bytes);
  expect(await clock.wait(send(5, bad))).toBe('disk-full');
  expect(await clock.wait(send(5, bad))).toBe(null);
  device.kill('keep');
  await open();
  expect(await read(bad)).toBe(5);
});

it('what a loss of power has kept of a write is its data first, and then its checksum', async () => {
  const { latencyMs } = device;
  device.latencyMs = (op) => (op.kind === 'sync' && op.file === file ? 50 : latencyMs(op));
  void send(5, bad);
  await clock.run(20);
  // Of what was not synced, the device has the table but not the data.
  const stored = device.files.get(file);
  if (stored === undefined) throw new Error();
  stored.changes = stored.changes.filter((one) => one.kind === 'write' && one.offset >= sizeBytes);
  device.cutPower('keep');
  await open();
  expect(['bad-block', 5]).toContain(await read(bad));
});

it('a write fails after a flush, when its page of the table has left the memory', async () => {
  device.latencyMs = (op) =>
    op.kind === 'write' && op.file === file && op.offset === bad ? 9000 : 0.1;
  device.fault = (op) =>
    op.kind === 'write' && op.file === file && op.offset === bad
      ? new DiskError('failed', 'injected')
      : null;
  const written = send(5, bad);
  await clock.run(1000);
  expect(await clock.wait(flush())).toBe(null);
  crowd(cache);
  expect(await clock.wait(written)).toBe('disk-error');
});

it('a block that no copy knows is known to be bad before anything is written there', async () => {
  // Another block, which can not be read until it is written.
  const other = bad + block;
  let isWritten = false;
  device.fault = ({ kind, file: of, offset, bytes }) => {
    if (of !== file || offset >= other + block || offset + bytes <= other) return null;
    if (kind === 'write') isWritten = true;
    return kind === 'read' && !isWritten ? new DiskError('failed', 'injected') : null;
  };
  expect(await read(other)).toBe('bad-block');
  const { latencyMs } = device;
  device.latencyMs = (op) =>
    op.kind === 'write' && op.file === file && op.offset === other ? 50 : latencyMs(op);
  component.writeBad(token, other, block, () => {});
  await clock.run(20);
  device.kill('keep');
  await open();
  expect(await read(other)).toBe('bad-block');
});
