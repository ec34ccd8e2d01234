// Ages in a repository count by its own clock, whatever those of the hosts say.

import { mkdirSync, statSync, utimesSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { ServerClock } from '../../../src/backup/worker/s3/server-clock.ts';
import { touchFolder } from '../../../src/backup/worker/store/directory-clock.ts';
import type { HttpReply } from '../../../src/platform/http/client.ts';
import { cleanUp } from '../platform/fixture.ts';
import { call, digest, KiB, noise, Site, sourceOf } from './fixture.ts';

const hourMs = 3_600_000;
const id = '20260101-000000-00000001';
const hoursFromNow = (atMs: number): number =>
  Math.round((atMs - vi.getRealSystemTime()) / hourMs) + 0;

function setHostAhead(hours: number): void {
  cleanUp(() => vi.useRealTimers());
  vi.setSystemTime(vi.getRealSystemTime() + hours * hourMs);
}

async function withUnfinished(hoursAhead: number) {
  const site = await Site.create();
  const folder = `${site.at.path}/incoming/${id}`;
  const date = new Date(Date.now() + hoursAhead * hourMs);
  mkdirSync(folder);
  utimesSync(folder, date, date);
  return { site, folder };
}

test('a host that is ahead may prune at every step of a backup', async () => {
  const site = await Site.create();
  const content = noise('a', 128 * KiB);
  const source = sourceOf([await site.disk(content)]);
  setHostAhead(2);
  await call(site.at, 'write', source, () => call(site.at, 'prune', []));
  expect(await site.restored(source.header.id)).toBe(digest(content));
});

test.each([
  { host: 2, dated: 0, left: [0] },
  { host: -48, dated: -2, left: [] },
  // A share that has jumped forward
  { host: -2, dated: -2, left: [-2] },
  { host: 0, dated: 48, left: [0] },
])('a host at $host h prunes an unfinished backup dated $dated h', async (row) => {
  const { site, folder } = await withUnfinished(row.dated);
  setHostAhead(row.host);
  await call(site.at, 'prune', []);
  expect(site.names('incoming').map(() => hoursFromNow(statSync(folder).mtimeMs))).toEqual(
    row.left,
  );
});

test.each([
  { host: -2, dated: 0 },
  { host: 2, dated: 2 },
])('a writer at $host h dates its backup $dated h', async ({ host, dated }) => {
  const { folder } = await withUnfinished(-5);
  setHostAhead(host);
  touchFolder(folder);
  expect(hoursFromNow(statSync(folder).mtimeMs)).toBe(dated);
});

test("an S3 server's time is taken from its replies, and outlasts a jump of the host's clock", () => {
  const reply = (status: number, code: string, date?: string) =>
    ({
      status,
      headers: { date },
      body: Buffer.from(`<Error><Code>${code}</Code></Error>`),
    }) as HttpReply;
  const [first, later] = ['Mon, 01 Jan 2001 10:30:00 GMT', 'Mon, 01 Jan 2001 15:30:00 GMT'];
  const clock = new ServerClock();
  expect(clock.correctBy(reply(403, 'RequestTimeTooSkewed'))).toBe(false);
  expect(clock.correctBy(reply(403, 'AccessDenied', first))).toBe(true);
  clock.noteAccepted(reply(200, '', first));
  clock.noteAccepted(reply(200, ''));
  setHostAhead(2);
  expect(new Date(clock.nowMs()).toISOString()).toMatch(/^2001-01-01T10/);
  expect(clock.correctBy(reply(403, 'AccessDenied', later))).toBe(false);
  expect(clock.signingDate()).toMatch(/^20010101T10\d{4}Z$/);
  expect(clock.correctBy(reply(403, 'RequestTimeTooSkewed', later))).toBe(true);
  expect(clock.signingDate()).toMatch(/^20010101T15/);
});
