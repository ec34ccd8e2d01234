// The empty layer and the size of its object, checked against qemu-img.

import { execFileSync } from 'node:child_process';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { emptyLayerImage, layerObjectBytes } from '../../../../src/model/qcow2/layer-image.ts';
import { estimateMergeBytes } from '../../../../src/model/qcow2/merge-estimate.ts';
import { tempFolder } from '../support.ts';

const qemuImg = (...args: string[]) =>
  JSON.parse(String(execFileSync('qemu-img', [...args, '--output=json'])));

test.each([2 ** 20, 2 ** 30 + 512, 62 * 2 ** 40])('an empty layer of %d bytes', (diskBytes) => {
  const path = join(tempFolder(), 'layer');
  writeFileSync(path, emptyLayerImage(diskBytes));
  truncateSync(path, 2 ** 21);

  const check = qemuImg('check', path);
  expect(check['check-errors']).toBe(0);
  expect([check.leaks, check.corruptions, check['allocated-clusters']].some(Boolean)).toBe(false);
  expect(qemuImg('info', path)).toMatchObject({
    'virtual-size': diskBytes,
    'format-specific': { data: { 'extended-l2': true } },
  });
  const options = ['-O', 'qcow2', '-o', 'cluster_size=128k,extended_l2=on'];
  const full = qemuImg('measure', ...options, '--size', String(diskBytes))['fully-allocated'];
  expect(layerObjectBytes(diskBytes)).toBeGreaterThanOrEqual(full + 2 ** 24);
});

test('a merge needs space only for the blocks that are not below yet', async () => {
  const MiB = 2 ** 20;
  function layerWith(...writes: string[]) {
    const path = join(tempFolder(), 'layer');
    writeFileSync(path, emptyLayerImage(2048 * MiB));
    execFileSync('qemu-io', ['-tunsafe', ...writes.map((it) => `-cwrite ${it}`), path]);
    const bytes = readFileSync(path);
    const read = async (offset: number, length: number) => bytes.subarray(offset, offset + length);
    return { read, emptyBytes: async (offset: number) => (offset < 6 * MiB ? 0 : 4096) };
  }
  const below = layerWith('0 2M');
  const layer = layerWith('0 8M', '1500M 1M', '-z 20M 4M');
  const estimate = async (baseBytes: number | null, isTop: boolean) =>
    (await estimateMergeBytes({ layer, below, baseBytes, isTop })) / MiB;
  expect(await estimate(null, true)).toBeCloseTo(7, 1);
  expect(await estimate(null, false)).toBeCloseTo(11, 1);
  expect(await estimate(100 * MiB, true)).toBeCloseTo(3, 1);
  expect(
    await estimateMergeBytes({ layer: below, below: layer, baseBytes: null, isTop: true }),
  ).toBe(0);
});
