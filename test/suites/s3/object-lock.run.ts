// With Object Lock, a backup outlasts whatever the repository's own credentials can do.

import { expect, test, vi } from 'vitest';
import { call, digest } from '../../machine/backup/fixture.ts';
import { filesIn, idsIn, twoStates, withMinio } from './fixture.ts';
import { deleteEverything } from './minio.ts';

const newBucket = withMinio();
const seconds = 1 / 86_400;
const patiently = { timeout: 60_000, interval: 1000 };

test('a backup extends the locks of what it shares, and is found under deletions and overwrites', async () => {
  const { at, bucket } = await newBucket({ lockDays: 1 });
  const brief = { ...at, s3: { ...at.s3, lockDays: 10 * seconds } };
  const { site, early, late } = await twoStates();
  await call(at, 'open', { create: true });
  const [first, kept, third] = [
    await early.backUp(brief),
    await late.backUp(at),
    await early.backUp(brief),
  ];
  expect(kept.storedBytes).toBeLessThan(first.storedBytes * 0.6);
  await vi.waitFor(async () => {
    const { locked } = await call(at, 'prune', [first.id, kept.id, third.id]);
    expect(locked).toEqual([
      { id: kept.id, until: expect.closeTo(kept.createdAt + 86_400_000, -6) },
    ]);
  }, patiently);
  expect((await bucket.list('packs/')).size).toBe(2);

  expect((await call(at, 'list', 'with locks')).locked).toMatchObject([{ id: kept.id }]);

  const other = await newBucket();
  await call(other.at, 'open', { create: true });
  const file = 'repository.json';
  await deleteEverything(bucket);
  await bucket.put(file, (await other.bucket.get({ file, id: null }, 0, 4096))!);
  const { lockDays: _, ...s3 } = at.s3;
  expect(await idsIn({ ...at, s3 })).toEqual([kept.id]);
  expect(await site.restored(kept.id, 'disk0', { ...at, s3 })).toBe(digest(late.content));
  const next = await late.backUp(at);
  await call(at, 'prune', []);
  expect(await call(at, 'verify', [kept.id, next.id])).toMatchObject({ backups: 2, damaged: [] });
});

test("a bucket's default retention works in compliance mode, and is refused in governance mode", async () => {
  const { at, bucket } = await newBucket({ lockDays: 1 });
  async function setDefault(mode: string): Promise<void> {
    const rule = `<Rule><DefaultRetention><Mode>${mode}</Mode><Days>2</Days></DefaultRetention></Rule>`;
    const body = Buffer.from(
      `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`,
    );
    await bucket.client.send({ method: 'PUT', query: { 'object-lock': '' }, body });
  }
  await setDefault('GOVERNANCE');
  await expect(call(at, 'open', { create: true })).rejects.toThrow('governance mode');
  await setDefault('COMPLIANCE');
  await call(at, 'open', { create: true });
  const { id } = await (await twoStates()).early.backUp(at);
  expect(await call(at, 'prune', [id])).toMatchObject({ freedBytes: 0, locked: [{ id }] });
  expect([...(await bucket.list('incoming/')).values()]).toMatchObject([{ current: null }]);
  const file = (await filesIn({ bucket })).find((name) => name.startsWith('packs/'))!;
  expect(await bucket.lockOf({ file, id: null })).toMatchObject({ isCompliance: true });
});

test('a new key is locked too, and the old one ends with its lock', async () => {
  const { at, bucket } = await newBucket({ lockDays: 1 });
  const former = {
    ...at,
    key: btoa('the former secret key'),
    s3: { ...at.s3, lockDays: 20 * seconds },
  };
  const renewed = { ...at, key: btoa('the renewed secret key') };
  const { site, early } = await twoStates();
  await call(former, 'open', { create: true });
  const first = await early.backUp(former);
  await call(former, 'setKeys', [renewed.key, former.key]);
  await call(renewed, 'setKeys', [renewed.key]);
  const { id } = await early.backUp(renewed);
  await deleteEverything(bucket);
  await vi.waitFor(
    async () => {
      // Its lock may have ended between the deletions of two of its files.
      await call(renewed, 'prune', [first.id]);
      await expect(idsIn(former)).rejects.toMatchObject({ code: 'wrong-key' });
    },
    { timeout: 180_000, interval: 3000 },
  );
  expect(await site.restored(id, 'disk0', renewed)).toBe(digest(early.content));
});
