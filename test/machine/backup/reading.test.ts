// Reads at any offset, read-ahead, and I/O errors that pass.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, test, vi } from 'vitest';
import { DiskReader } from '../../../src/backup/worker/disk-reader.ts';
import { StoredBackup } from '../../../src/backup/worker/manifest.ts';
import { Repository } from '../../../src/backup/worker/repository.ts';
import { cleanUp } from '../platform/fixture.ts';
import { call, digest, KiB, MiB, noise, Site } from './fixture.ts';

test('a disk is read at any offset, and from a remote store in few requests', async () => {
  const site = await Site.create();
  const content = Buffer.concat([noise('a', 4 * MiB), Buffer.alloc(MiB), noise('a', MiB + 512)]);
  await site.backUp(content);
  for (let at = 0; at < 4 * MiB; at += 300 * KiB) content.fill(7, at, at + 100);
  const { id } = await site.backUp(content);
  const job = {
    signal: new AbortController().signal,
    async step() {},
    async confirm() {},
    progress() {},
  };
  const repository = await Repository.open(site.at, job);
  cleanUp(() => repository.close());
  const requests = vi.spyOn(Object.assign(repository.store, { isRemote: true }), 'read');
  const backup = await StoredBackup.open(repository, id);
  async function check(reader: DiskReader, offset: number, length: number): Promise<void> {
    const expected = content.subarray(offset, offset + length);
    const found = Buffer.alloc(expected.length, 1);
    await reader.readInto(offset, found);
    expect(digest(found)).toBe(digest(expected));
  }
  const [inOrder, atRandom] = [new DiskReader(backup, 0), new DiskReader(backup, 0)];
  for (let at = 0; at < content.length; at += 50_000) await check(inOrder, at, 50_000);
  expect(requests.mock.calls.length).toBeLessThan(25);
  const numbers = Array.from({ length: 60 }, (_, seed) => noise(String(seed), 4).readUInt32BE());
  await Promise.all(numbers.map((one) => check(atRandom, one % content.length, one % 300_007)));
});

test('an I/O error is tried again, and is never recorded as damage', async () => {
  const site = await Site.create();
  const { id } = await site.backUp(noise('a', 64 * KiB));
  const original = fs.readSync;
  let failures = 1;
  const spy = vi.spyOn(fs, 'readSync').mockImplementation((descriptor, ...rest) => {
    if (fs.readlinkSync(`/proc/self/fd/${descriptor}`).includes('/packs/') && failures-- > 0) {
      throw Object.assign(new Error('I/O error'), { code: 'EIO', syscall: 'read' });
    }
    return original(descriptor, ...rest);
  });
  syncBuiltinESMExports();
  cleanUp(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
  expect((await call(site.at, 'verify', [id])).damaged).toEqual([]);
  failures = Infinity;
  await expect(call(site.at, 'verify', [id])).rejects.toMatchObject({
    code: 'repository-unusable',
  });
  await expect(site.restored(id)).rejects.toMatchObject({ code: 'repository-unusable' });
  expect((await call(site.at, 'read', id)).backup.damaged).toBe(false);
  expect(site.names('damaged')).toEqual([]);
});
