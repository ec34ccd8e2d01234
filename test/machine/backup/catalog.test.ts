// The backups of one VM are found without reading those of the others, whatever has become of the catalog.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { expiredBackups } from '../../../src/model/backup/retention.ts';
import type { VmSpec } from '../../../src/model/vm/vm.ts';
import { call, digest, KiB, noise, Site, sourceOf } from './fixture.ts';

test("a VM's list has its whole lineage as it is now, and reads no other manifest", async () => {
  const site = await Site.create();
  const { at } = site;
  const write = async (vm: string, definition = {}) => {
    const source = sourceOf([], vm);
    return (
      await call(at, 'write', { ...source, definition: { ...source.definition, ...definition } })
    ).id;
  };
  const others: string[] = [];
  for (let count = 0; count < 34; count++) others.push(await write(`other-${count % 2}`));
  const [first, second] = [await write('web'), await write('web')];
  const restored = await write('heir', { origin: 'id-of-web' });
  const listed = async () => (await call(at, 'listVm', 'id-of-heir')).backups;
  const all = async () =>
    (await call(at, 'list', null)).backups.filter(({ id }) => !others.includes(id));
  expect(await listed()).toHaveLength(3);
  expect(await listed()).toEqual(await all());

  const catalog = `${at.path}/catalog`;
  writeFileSync(catalog, readFileSync(catalog).subarray(1));
  expect(await listed()).toEqual(await all());

  await call(at, 'withdraw', [first]);
  writeFileSync(`${at.path}/backups/${second}/damaged`, '');
  for (const id of others) rmSync(`${at.path}/backups/${id}/manifest`);
  let steps = 0;
  const { backups } = await call(at, 'listVm', 'id-of-heir', () => steps++);
  expect(backups).toMatchObject([{ id: second, damaged: true }, { id: restored }]);
  expect(steps).toBe(2);
});

test('a withdrawn backup is gone at once, and the next prune frees its data', async () => {
  const site = await Site.create();
  const content = noise('a', 128 * KiB);
  const [old, kept] = [await site.backUp(noise('b', 128 * KiB)), await site.backUp(content)];
  expect(await call(site.at, 'withdraw', [old.id])).toEqual({ freedBytes: 0 });
  expect([site.names('backups'), site.names('packs').length]).toEqual([[kept.id], 2]);
  expect((await call(site.at, 'prune', [])).freedBytes).toBeGreaterThan(128 * KiB);
  expect(await site.restored(kept.id)).toBe(digest(content));
  expect(existsSync(`${site.at.path}/catalog`)).toBe(false);
});

test('a backup names the disks that it misses, and does not displace the last one that has them', async () => {
  const site = await Site.create();
  const disks = [
    await site.disk(noise('a', 4096)),
    await site.disk(noise('b', 4096), 4096, 'disk1'),
  ];
  const defined = [{ name: 'disk0' }, { name: 'disk1' }, { name: 'disk2', scratch: true }];
  const definition = { disks: defined } as unknown as VmSpec;
  for (const count of [2, 1, 1])
    await call(site.at, 'write', { ...sourceOf(disks.slice(0, count)), definition });
  const { backups } = await call(site.at, 'list', null);
  expect(backups.map((one) => one.missingDisks)).toEqual([undefined, ['disk1'], ['disk1']]);
  expect(expiredBackups(backups, { last: 1 })).toEqual([backups[1]]);
});
