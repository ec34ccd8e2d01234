import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openDiskFile } from '../../../src/platform/disk/disk-file.ts';
import { writeTo } from '../../../src/ports/disk-calls.ts';
import { temporaryFolder } from './fixture.ts';

const GiB = 2 ** 30;

it('finds data that is not synced yet behind a hole, and knows nothing of a closed file', async () => {
  const file = await openDiskFile(await open(join(await temporaryFolder(), 'data'), 'w+'), 'data');
  const nextData = (offset: number) => new Promise((resolve) => file.nextData(offset, resolve));
  await file.resize(64 * GiB);
  expect(await nextData(0)).toBe(Number.POSITIVE_INFINITY);
  await writeTo(file, 40 * GiB, new Uint8Array(4096).fill(1));
  expect(await nextData(0)).toBe(40 * GiB);
  expect(await nextData(40 * GiB + 512)).toBe(40 * GiB + 512);
  expect(await nextData(41 * GiB)).toBe(Number.POSITIVE_INFINITY);
  await file.close();
  expect(await nextData(512)).toBe(512);
});
