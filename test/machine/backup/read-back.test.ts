// Backups read back what they reuse, and store a damaged chunk anew.

import { readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DirectoryStore } from '../../../src/backup/worker/store/directory-store.ts';
import { call, digest, KiB, noise, Site, sourceOf } from './fixture.ts';

const dayMs = 86_400_000;
const chunks = 14;

/** Flips a bit in that chunk of the only pack. */
function rot(site: Site, chunk: number): void {
  const path = `${site.at.path}/packs/${site.names('packs')[0]}`;
  const pack = readFileSync(path);
  pack[Math.floor((pack.length * (chunk + 0.5)) / chunks)]! ^= 1;
  writeFileSync(path, pack);
}

async function damagedIn(site: Site): Promise<string[]> {
  const { backups } = await call(site.at, 'list', null);
  return backups.flatMap(({ id, damaged }) => (damaged ? id : []));
}

test.each(['with', 'without'])('the next backup, %s a dirty bitmap, is whole', async (how) => {
  const site = await Site.create({ encrypted: true });
  const before = noise('a', chunks * 64 * KiB);
  const first = await site.backUp(before);
  rot(site, 9);
  const { disk, content } = await site.changed(before, first.id, ['write -P 7 0 4k']);
  const { changes: _, ...untracked } = disk;
  const next = await call(site.at, 'write', sourceOf([how === 'with' ? disk : untracked]));
  expect(next.avoidedDamage).toContain('is corrupt');
  expect(await site.restored(next.id)).toBe(digest(content));
  expect(await damagedIn(site)).toEqual([first.id]);
  expect((await site.backUp(content)).avoidedDamage).toBeUndefined();
});

test.each([
  [0, 1],
  [6, 4],
  [13, 7],
])('daily slices go round the disk in a week: chunk %i is read on day %i', async (chunk, day) => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const site = await Site.create();
  const content = noise('a', chunks * 64 * KiB);
  const disk = await site.disk(content);
  async function daysUntilDamage(): Promise<number | null> {
    for (let days = 1; days <= 7; days += 1) {
      vi.setSystemTime(Date.now() + dayMs);
      const made = await call(site.at, 'write', { ...sourceOf([disk]), isFrequent: true });
      if (made.avoidedDamage !== undefined) return days;
    }
    return null;
  }
  await site.backUp(content);
  expect(await daysUntilDamage()).toBeNull();
  rot(site, chunk);
  expect(await daysUntilDamage()).toBe(day);
});

test('a copy does not build on a damaged copy', async () => {
  const [from, to] = [await Site.create(), await Site.create()];
  const content = noise('a', chunks * 64 * KiB);
  const [first, second] = [(await from.backUp(content)).id, (await from.backUp(content)).id];
  await call(to.at, 'copy', { from: from.at, backup: first, copy: first, parent: null });
  rot(to, 3);
  const parent = { backup: first, copy: first };
  await call(to.at, 'copy', { from: from.at, backup: second, copy: second, parent });
  expect(await to.restored(second)).toBe(digest(content));
  expect(await damagedIn(to)).toEqual([first]);
});

test("a VM's first backup shares only the intact data of other VMs", async () => {
  const site = await Site.create();
  const content = noise('a', chunks * 64 * KiB);
  const template = await site.backUp(content, 'template');
  rot(site, 9);
  const first = await site.backUp(content);
  expect(await site.restored(first.id)).toBe(digest(content));
  expect(first.storedBytes).toBeLessThan(2 * 64 * KiB);
  expect([first.avoidedDamage, await damagedIn(site)]).toEqual([expect.any(String), [template.id]]);
});

// As when a bucket's server answers 500 for an object that has rotted.
test('a pack that gives any error stops no backup', async () => {
  const site = await Site.create();
  const content = noise('a', chunks * 64 * KiB);
  await site.backUp(content);
  const failing = `packs/${site.names('packs')[0]}`;
  const { read } = DirectoryStore.prototype;
  const spy = vi.spyOn(DirectoryStore.prototype, 'read');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: DirectoryStore, ...args) {
    return args[0] === failing ? Promise.reject(new Error('500')) : read.apply(this, args);
  });
  const other = await site.backUp(content, 'clone');
  expect(await site.restored(other.id)).toBe(digest(content));
  const next = await site.backUp(content);
  expect(next.avoidedDamage).toContain('cannot be read');
  expect(await site.restored(next.id)).toBe(digest(content));
  expect(await damagedIn(site)).toEqual([]);
});
