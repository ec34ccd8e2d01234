// A restore onto a disk that has an earlier backup fetches only what differs, with or without that backup.

import { readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { call, digest, KiB, MiB, noise, Site } from './fixture.ts';

test('a grown disk with changed and cleared chunks becomes equal to the new backup', async () => {
  const site = await Site.create({ encrypted: true });
  const before = noise('a', MiB + 4 * KiB);
  const first = await site.backUp(before);
  const [oldPack] = site.names('packs');
  const after = Buffer.concat([before.subarray(0, MiB), noise('b', MiB + 8 * KiB)]);
  after.fill(0, 0, 128 * KiB).set(noise('c', 64 * KiB), 512 * KiB);
  const { id: backup } = await site.backUp(after);
  expect(await call(site.at, 'news', [first.id, 'gone'])).toMatchObject({
    added: [{ id: backup, origin: 'id-of-web', tags: [] }],
    removed: ['gone'],
  });
  async function applied(content: Buffer, base: string | null): Promise<string> {
    const disk = await site.disk(content, after.length);
    await call(site.at, 'restore', { backup, targets: [{ ...disk, base }] });
    return digest(readFileSync(disk.file));
  }
  expect(await applied(noise('other', 100 * KiB), null)).toBe(digest(after));

  // From here on, fetching an unchanged chunk fails.
  rmSync(`${site.at.path}/packs/${oldPack}`);
  expect(await applied(before, first.id)).toBe(digest(after));
  await call(site.at, 'prune', [first.id]);
  expect(await applied(before, first.id)).toBe(digest(after));
  await expect(applied(Buffer.alloc(0), null)).rejects.toMatchObject({ code: 'backup-damaged' });
});
