// Interrupted backups in a directory, beside other faults, writers and prunes.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { stalledAt, stalledCall, untilReusable } from '../../machine/backup/attempts.ts';
import { call, digest, MiB, noise, Site, sourceOf } from '../../machine/backup/fixture.ts';
import {
  age,
  checkpointsIn,
  content,
  filesIn,
  prepare,
} from '../../machine/backup/resumed-site.ts';
import { cleanUp, temporaryFolder, unmount } from '../../machine/platform/fixture.ts';

test('the work adds up over several interruptions, and overtaken attempts go', async () => {
  const { site, backUp, cancelAt } = await prepare();
  for (const share of [0.3, 0.55, 0.8, 0.3]) await cancelAt(share);
  expect(site.names('incoming')).toHaveLength(2);
  const made = await backUp();
  expect(made.storedBytes).toBeLessThan(13 * MiB);
  expect(await site.restored(made.id)).toBe(digest(content));
});

test('a damaged checkpoint, or that of another VM, is not used', async () => {
  const { site, at, disk, backUp, cancelAt } = await prepare();
  await cancelAt(0.75);
  const other = await call(at, 'write', sourceOf([disk], 'db'));
  await call(at, 'prune', [other.id]);
  for (const [index, name] of checkpointsIn(site).entries()) {
    const data = readFileSync(`${at.path}/${name}`);
    writeFileSync(
      `${at.path}/${name}`,
      [data.subarray(0, -1), data.subarray(0, 2), data.fill(255, 0, 4)][index % 3]!,
    );
  }
  const made = await backUp();
  expect([other.reusedBytes, made.reusedBytes]).toEqual([undefined, undefined]);
  expect(site.names('incoming')).toEqual([]);
});

test.each(['resume', 'cancel'] as const)(
  'an attempt that seemed dead may %s after its work was reused',
  async (end) => {
    const { site, at, disk, backUp } = await prepare();
    const first = await stalledAt(at, sourceOf([disk]), 0.75);
    await untilReusable(at, 16 * MiB);
    const second = await backUp();
    expect(second.reusedBytes).toBeGreaterThan(12 * MiB);
    const late = await first[end]();
    age(site, 37);
    await call(at, 'prune', []);
    expect(await call(at, 'verify', [second.id, ...(late ? [late.id] : [])])).toMatchObject({
      backups: end === 'resume' ? 2 : 1,
      damaged: [],
    });
  },
);

test('a prune keeps the work for 36 hours, and an attempt beside it stays whole', async () => {
  const { site, at, disk, cancelAt } = await prepare();
  await cancelAt(0.75);
  age(site, 35);
  expect(await call(at, 'prune', [])).toEqual({ freedBytes: 0, resumable: 1 });
  age(site, 37);
  const next = await stalledAt(at, sourceOf([disk]), 0.1);
  expect((await call(at, 'prune', [])).freedBytes).toBeGreaterThan(0);
  const made = await next.resume();
  expect(made.reusedBytes).toBeGreaterThan(0);
  expect(await site.restored(made.id)).toBe(digest(content));
});

test('a backup that finds the share full frees the work of all interrupted ones', async () => {
  const site = new Site(await temporaryFolder(), false);
  mkdirSync(site.at.path);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=24m', 'tmpfs', site.at.path]);
  cleanUp(() => unmount(site.at.path));
  await call(site.at, 'open', { create: true });
  await (await stalledAt(site.at, sourceOf([await site.disk(content)]), 0.5)).cancel();
  const other = noise('b', 20 * MiB);
  await expect(site.backUp(other, 'db')).rejects.toMatchObject({ code: 'disk-full' });
  expect(filesIn(site)).toEqual([]);
});

test('an interrupted copy is resumed too, under another key', async () => {
  const { at: from, backUp } = await prepare();
  const to = await Site.create({ encrypted: true });
  const { id: backup } = await backUp();
  const step = () => ({
    from,
    backup,
    copy: backup.slice(0, -8) + randomBytes(4).toString('hex'),
    parent: null,
  });
  await (await stalledCall({ name: 'copy', at: to.at, args: step() }, 0.75)).cancel();
  const made = await call(to.at, 'copy', step());
  expect(made.storedBytes).toBeLessThan(content.length / 2);
  expect(await to.restored(made.id)).toBe(digest(content));
});
