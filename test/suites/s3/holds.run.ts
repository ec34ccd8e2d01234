// A prune ends no reader of a backup in a bucket.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { holdOfPin } from '../../../src/backup/holding.ts';
import { call, digest } from '../../machine/backup/fixture.ts';
import { filesIn, idsIn, twoStates, withMinio } from './fixture.ts';
import { proxied } from './proxy.ts';

const newBucket = withMinio();
const reader = 'a'.repeat(24);

async function prepare(options = {}) {
  const made = await newBucket(options);
  await call(made.at, 'open', { create: true });
  return { ...made, ...(await twoStates()) };
}

test.each([{}, { lockDays: 0 }])(
  'a prune before each request of a restore that has its hold: %o',
  async (options) => {
    const { at, bucket, site, early } = await prepare(options);
    const { id } = await early.backUp(at);
    const held: unknown[] = [];
    let isHeld = false;
    const behind = await proxied(at, async ({ method, url }) => {
      if (method === 'DELETE') isHeld = false;
      if (isHeld) held.push((await call(at, 'prune', [id])).held);
      isHeld ||= method === 'PUT' && url?.endsWith('/claim') === true;
      return undefined;
    });
    expect(await site.restored(id, 'disk0', behind)).toBe(digest(early.content));
    expect([held[0], held.at(-1), await idsIn(at)]).toEqual([[id], [id], []]);
    await call(at, 'prune', []);
    expect(await filesIn({ bucket })).toEqual(['repository.json']);
  },
);

test('a hold that is placed at any step of a prune survives the removal of its backup by another', async () => {
  const { at, bucket, site, early } = await prepare();
  const hoursLater = await proxied(at, () => undefined, 7_200_000);
  for (let step = 0, requests = Infinity; requests > step; step++) {
    const { id } = await early.backUp(at);
    requests = 0;
    async function holdAndRemove(): Promise<undefined> {
      await call(at, 'hold', { reader, backups: [id] });
      await call(at, 'prune', [id]);
    }
    await call(
      await proxied(at, () => (requests++ === step ? holdAndRemove() : undefined)),
      'prune',
      [],
    );
    expect(await site.restored(id, 'disk0', at)).toBe(digest(early.content));
    // The reader has died.
    await call(hoursLater, 'prune', [id]);
    expect(await filesIn({ bucket })).toEqual(['repository.json']);
  }
});

test('credentials that may only read are enough for a restore', async () => {
  const { at, site, early } = await prepare();
  const { id } = await early.backUp(at);
  const readOnly = await proxied(at, ({ method }) => (method === 'GET' ? undefined : 403));
  expect(await site.restored(id, 'disk0', readOnly)).toBe(digest(early.content));
});

test('a pin keeps a pruned backup for a fill that comes 29 days later, and ends after 30', async () => {
  const { at, site, early } = await prepare();
  const pin = { backup: (await early.backUp(at)).id, vm: 'a' };
  const heldAfter = async (days) =>
    (await call(await proxied(at, () => undefined, days * 86_400_000), 'prune', [pin.backup])).held;
  await call(at, 'hold', holdOfPin(pin));
  expect(await heldAfter(29)).toEqual([pin.backup]);
  const target = await site.disk(Buffer.alloc(0), early.content.length);
  await call(at, 'fill', { ...pin, targets: [{ ...target, gaps: [[0, target.sizeBytes]] }] });
  expect(digest(readFileSync(target.file))).toBe(digest(early.content));
  expect(await heldAfter(31)).toBeUndefined();
});
