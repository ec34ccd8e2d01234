import { cpSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../platform/fixture.ts';
import { call, digest, KiB, noise, Site } from './fixture.ts';

test('a repository of format 1 takes a backup and a new key, and then refuses the old one', async () => {
  const site = new Site(await temporaryFolder(), true);
  const { path } = site.at;
  cpSync(`${import.meta.dirname}/format-1/encrypted`, path, { recursive: true });
  const config = () => readFileSync(`${path}/repository.json`, 'utf8');
  const before = config();
  const content = noise('a', 128 * KiB);
  const { id } = await site.backUp(content);
  const renewed = { path, key: noise('key', 32).toString('base64') };
  await expect(call(site.at, 'setKeys', [btoa('short')])).rejects.toThrow('16 to 4096 bytes');
  expect(config()).toBe(before);

  await call(site.at, 'setKeys', [renewed.key, readFileSync(site.at.keyFile!, 'base64')]);
  await call(site.at, 'probe', null);
  await call(renewed, 'setKeys', [renewed.key]);
  await expect(call(site.at, 'list', null)).rejects.toMatchObject({ code: 'wrong-key' });
  expect(config()).not.toContain(JSON.parse(before).encryption.salt);
  expect(await call(renewed, 'verify', site.names('backups'))).toMatchObject({
    backups: 3,
    damaged: [],
  });
  expect(await site.restored(id, 'disk0', renewed)).toBe(digest(content));
});
