import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { CopyStep } from '../../../src/ports/backup-repositories.ts';
import { call, digest, KiB, MiB, noise, Site } from './fixture.ts';

function copy(from: Site, to: Site, backup: string, parent: CopyStep['parent'], step?: () => void) {
  const id = backup.slice(0, -8) + randomBytes(4).toString('hex');
  return call(to.at, 'copy', { from: from.at, backup, copy: id, parent }, step);
}

test('a copy under another key reads and stores only what differs from the last', async () => {
  const [from, to] = [await Site.create(), await Site.create({ encrypted: true })];
  const content = noise('a', MiB + 512);
  const first = await from.backUp(content);
  noise('b', 4 * KiB).copy(content, 200 * KiB);
  content.fill(0, 512 * KiB, 576 * KiB);
  const second = await from.backUp(content);
  const base = await copy(from, to, first.id, null);
  const made = await copy(from, to, second.id, { backup: first.id, copy: base.id });
  expect(made).toMatchObject({ vm: second.vm, createdAt: second.createdAt, readBytes: 128 * KiB });
  expect(made.storedBytes).toBeLessThan(8 * KiB);
  await call(to.at, 'prune', [base.id]);
  expect(await to.restored(made.id)).toBe(digest(content));
});

test('a copy can be repeated after an interruption, and survives the loss of its parent', async () => {
  const [from, to] = [await Site.create(), await Site.create()];
  const content = noise('a', 256 * KiB);
  const [first, second] = [await from.backUp(content), await from.backUp(content)];
  const lost = { backup: first.id, copy: first.id };
  const interrupt = () => {
    if (to.names('packs').length > 0) throw new Error('interrupted');
  };
  await expect(copy(from, to, second.id, lost, interrupt)).rejects.toThrow('interrupted');
  expect([to.names('backups'), to.names('packs')]).toEqual([[], []]);
  const made = await copy(from, to, second.id, lost);
  expect(await to.restored(made.id)).toBe(digest(content));
  await expect(copy(from, to, second.id, null)).rejects.toMatchObject({ code: 'name-in-use' });
});

test('damage is marked in the original, and is not copied', async () => {
  const [from, to] = [await Site.create(), await Site.create()];
  const { id } = await from.backUp(noise('a', 256 * KiB));
  writeFileSync(`${from.at.path}/packs/${from.names('packs')[0]}`, '\0rot', { flag: 'r+' });
  await expect(copy(from, to, id, null)).rejects.toMatchObject({ code: 'backup-damaged' });
  expect((await call(from.at, 'list', null)).backups).toMatchObject([{ damaged: true }]);
  expect([to.names('backups'), to.names('damaged')]).toEqual([[], []]);
});
