import { expect, it } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { clusterBytes } from '../../../src/model/qcow2/layer-image.ts';
import { LayerDevice } from '../../../src/storage/export/layer-device.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { MemoryDevice } from './memory-device.ts';

const ignore = () => {};
const failure = new HoldfastError('disk-full', 'full');

/** A refcount block in which the first `used` clusters are in use. */
function refcounts(used: number): Uint8Array {
  const bytes = new Uint8Array(clusterBytes);
  for (let cluster = 0; cluster < used; cluster += 1) bytes[2 * cluster + 1] = 1;
  return bytes;
}

function afterFirstWrite() {
  const disk = new MemoryDevice(3 * clusterBytes);
  const device = new LayerDevice(disk);
  device.write(clusterBytes, refcounts(4000), false, ignore);
  const write = (bytes: Uint8Array, fua = false) => {
    device.write(clusterBytes, bytes, fua, ignore);
    return disk.calls.at(-1);
  };
  return { disk, device, write };
}

it('writes only the blocks of a refcount block that have changed', () => {
  const { write } = afterFirstWrite();
  expect(write(refcounts(4001))).toBe(`write ${clusterBytes + 4096} 4096`);
  expect(write(refcounts(4100))).toBe(`write ${clusterBytes + 4096} 8192`);
  expect(write(refcounts(4100))).toBe(`write ${clusterBytes} 4096`);
  expect(write(refcounts(4101), true)).toBe(`write ${clusterBytes} ${clusterBytes} fua`);
});

it.each([0, 7])('writes all of a cluster of data with the byte %d, also twice', (byte) => {
  const { write } = afterFirstWrite();
  write(new Uint8Array(clusterBytes).fill(byte));
  expect(write(new Uint8Array(clusterBytes).fill(byte))).toBe(
    `write ${clusterBytes} ${clusterBytes}`,
  );
});

it.each([
  ['a new client', ({ device }) => device.settled(ignore)],
  ['a read', ({ device }) => device.read(2 * clusterBytes - 512, 512, ignore)],
  ['a failed flush', ({ device, disk }) => ((disk.failure = failure), device.flush(ignore))],
  ['a failed write', ({ write, disk }) => ((disk.failure = failure), write(refcounts(4001)))],
  ['a write in flight', ({ write, disk }) => ((disk.holding = true), write(refcounts(4001)))],
])('writes the whole block after %s', (_, event) => {
  const fixture = afterFirstWrite();
  event(fixture);
  expect(fixture.write(refcounts(4002))).toBe(`write ${clusterBytes} ${clusterBytes}`);
});

it.each([1, 2, 3])('leaves the same bytes as a plain disk, with seed %d', (seed) => {
  const random = new SeededRandom(seed);
  const [plain, below] = [new MemoryDevice(3 * clusterBytes), new MemoryDevice(3 * clusterBytes)];
  const devices = [plain, new LayerDevice(below)];
  for (let step = 0; step < 300; step += 1) {
    const cluster = random.chance(0.9) ? clusterBytes : 0;
    const block = random.below(96) * 4096;
    const bytes = refcounts(1 + random.below(9000));
    const request = random.pick([
      ...Array(6).fill((it) => it.write(cluster, bytes, false, ignore)),
      (it) => it.write(block, new Uint8Array(4096).fill(step), false, ignore),
      (it) => it.zero(block, 4096, { unmap: true, fua: false }, ignore),
    ]);
    for (const device of devices) request(device);
    const isHeld = random.chance(0.2);
    for (const disk of [plain, below]) {
      disk.release();
      disk.holding = isHeld;
    }
    expect(Buffer.compare(plain.bytes, below.bytes), `step ${step}`).toBe(0);
  }
  expect(below.calls.filter((call, at) => call !== plain.calls[at]).length).toBeGreaterThan(50);
});
