import { randomBytes } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { loadBlockCrcs } from '../../../src/platform/disk/block-crc.ts';

const library = fileURLToPath(new URL('../../../dist/program/block-crc.so', import.meta.url));

it.runIf(process.arch === 'x64')('agrees with zlib at any alignment, and stays in bounds', () => {
  const blockCrcs = loadBlockCrcs(library);
  for (let shift = 0; shift < 20; shift += 1) {
    const bytes = randomBytes(shift + 3 * 4096).subarray(shift);
    const sums = new Uint32Array(4);
    blockCrcs?.(bytes, sums);
    const expected = [0, 4096, 8192].map((at) => crc32(bytes.subarray(at, at + 4096)));
    expect([...sums]).toEqual([...expected, 0]);
  }
});

it('does without a library that is missing', () => {
  expect(loadBlockCrcs(`${library}.missing`)).toBe(undefined);
});
