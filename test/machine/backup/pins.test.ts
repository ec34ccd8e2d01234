// Pins and notes in a directory, also against a prune that runs at the same time.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { call, digest, KiB, noise, Site } from './fixture.ts';
import { checkPinsAndNotes, racePinWithPrune } from './pins.ts';

const content = noise('pinned', 128 * KiB);

test('a pinned backup outlasts prunes, and its note is encrypted', async () => {
  const site = await Site.create({ encrypted: true });
  const { id: backup } = await site.backUp(content);
  const file = join(site.at.path, 'backups', backup, 'note');
  await call(site.at, 'annotate', { backup, note: 'before the audit' });
  expect(readFileSync(file).includes('audit')).toBe(false);
  writeFileSync(file, 'damaged');
  expect((await call(site.at, 'read', backup)).backup).not.toHaveProperty('note');
  await checkPinsAndNotes(site.at, backup, async () =>
    expect(await site.restored(backup)).toBe(digest(content)),
  );
  expect(site.names('packs')).toEqual([]);
});

test('a pin that succeeds at any step of a prune keeps its backup', async () => {
  const site = await Site.create();
  await racePinWithPrune(site.at, () => site.backUp(content));
});
