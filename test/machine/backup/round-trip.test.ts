// Backups of disks behind qemu-nbd restore to the same bytes, and read and store only what they must.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createBackupRepositories } from '../../../src/backup/repositories.ts';
import { call, digest, KiB, MiB, noise, Site, sourceOf } from './fixture.ts';

test('a worker writes, lists, verifies, restores and prunes an encrypted backup', async () => {
  const site = await Site.create({ encrypted: true });
  const repositories = createBackupRepositories({ idleMs: 500 });
  const text = Buffer.alloc(2 * MiB, 'a secret row ');
  const disk = await site.disk(Buffer.concat([noise('a', MiB), text]), 65 * MiB + 512);
  const efivars = await site.disk(noise('b', 540_672), 540_672, 'efivars');
  const backup = await repositories.write(site.at, sourceOf([disk, efivars]), () => {}).done;
  expect(backup.readBytes).toBeLessThan(4 * MiB);
  expect(backup.storedBytes).toBeLessThan(MiB + 540_672 + 16 * KiB);
  expect((await repositories.list(site.at)).backups).toEqual([backup]);
  expect(await repositories.read(site.at, backup.id)).toEqual({
    backup,
    definition: { name: 'web' },
  });
  const [pack] = site.names('packs');
  expect(readFileSync(`${site.at.path}/packs/${pack}`).includes('secret')).toBe(false);
  const verified = await repositories.verify(site.at, [backup.id], () => {}).done;
  expect(verified).toMatchObject({ backups: 1, damaged: [], problems: [] });

  const targets = await Promise.all(
    [disk, efivars].map(({ name, sizeBytes }) => site.disk(Buffer.alloc(0), sizeBytes, name)),
  );
  await repositories.restore(site.at, backup.id, targets, () => {}).done;
  const digests = (disks: { file: string }[]) => disks.map((one) => digest(readFileSync(one.file)));
  expect(digests(targets)).toEqual(digests([disk, efivars]));

  expect((await repositories.prune(site.at, [backup.id]).done).freedBytes).toBeGreaterThan(MiB);
  expect(['backups', 'packs', 'refs', 'removed'].flatMap((one) => site.names(one))).toEqual([]);
});

test('a backup reads only what the dirty bitmap names, and outlives its parent', async () => {
  const site = await Site.create();
  const before = noise('a', 4 * MiB);
  const first = await site.backUp(before);
  const changes = ['write -P 7 100k 4k', 'write -z 1M 128k'];
  const { disk, content } = await site.changed(before, first.id, changes);
  const second = await call(site.at, 'write', sourceOf([disk]));
  expect(second).toMatchObject({ incremental: true, readBytes: 192 * KiB });
  expect(second.storedBytes).toBeLessThan(4 * KiB);
  expect(await site.restored(first.id)).toBe(digest(before));
  await call(site.at, 'prune', [first.id]);
  expect(await site.restored(second.id)).toBe(digest(content));

  const third = await call(site.at, 'write', sourceOf([disk]));
  expect(third.incremental).toBe(false);
  expect(third.storedBytes).toBeLessThan(4 * KiB);
  expect(await site.restored(third.id)).toBe(digest(content));
});
