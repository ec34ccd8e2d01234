// The empty layer and the size of its object, checked against qemu-img.

import { execFileSync } from 'node:child_process';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { emptyLayerImage, layerObjectBytes } from '../../../src/model/storage/layer-image.ts';
import { removeFolders, tempFolder } from '../support.ts';

afterAll(removeFolders);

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
