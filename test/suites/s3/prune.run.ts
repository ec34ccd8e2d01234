// A backup and a prune of its base, each stopped before each of its requests.

import { expect, test } from 'vitest';
import { call } from '../../machine/backup/fixture.ts';
import { filesIn, idsIn, twoStates, withMinio } from './fixture.ts';
import type { TestBucket } from './minio.ts';
import { proxied } from './proxy.ts';

const newBucket = withMinio();
type At = TestBucket['at'];

async function prepare(options = {}) {
  const { at, bucket } = await newBucket(options);
  await call(at, 'open', { create: true });
  const hoursLater = await proxied(at, () => undefined, 7_200_000);
  /** Checks all listed backups, and that a prune of them leaves nothing. Returns their ids. */
  async function checkAndEmpty(): Promise<string[]> {
    const ids = await idsIn(at);
    expect(await call(at, 'verify', ids)).toMatchObject({ backups: ids.length, damaged: [] });
    await call(hoursLater, 'prune', ids);
    expect(await filesIn({ bucket })).toEqual(['repository.json']);
    return ids;
  }
  return { at, hoursLater, checkAndEmpty, ...(await twoStates()) };
}

/** Runs `work` up to the request with that number or pattern, or to its end. */
async function runUntil<Result>(at: At, stop: number | RegExp, work: (at: At) => Promise<Result>) {
  let [requests, isStopped, onStopped, release] = [0, false, () => {}, () => {}];
  const stopped = new Promise<void>((resolve) => (onStopped = resolve));
  const released = new Promise<undefined>((resolve) => (release = () => resolve(undefined)));
  const behind = await proxied(at, ({ method, url }) => {
    isStopped ||= typeof stop === 'number' ? requests++ === stop : stop.test(`${method} ${url}`);
    if (isStopped) onStopped();
    return isStopped ? released : undefined;
  });
  const done = work(behind);
  await Promise.race([stopped, done]);
  function finish(): Promise<Result> {
    release();
    return done;
  }
  return { isStopped, finish };
}

test.each([/^never/, /^PUT .*pruning/, /^DELETE .*\/packs\//])(
  'a prune at each step of a backup, which itself waits at %s',
  async (stop) => {
    const { at, early, late, checkAndEmpty } = await prepare();
    const storedChunks = new Set<number>();
    for (let step = 0, isStopped = true; isStopped; step++) {
      const base = await early.backUp(at);
      const backup = await runUntil(at, step, late.backUp);
      const prune = await runUntil(at, stop, (one) => call(one, 'prune', [base.id]));
      const { id, storedBytes } = await backup.finish();
      await prune.finish();
      storedChunks.add(storedBytes >> 16);
      expect(await checkAndEmpty()).toEqual([id]);
      ({ isStopped } = backup);
    }
    // It has both shared the data of the pruned backup, and come too late for that.
    expect(storedChunks).toEqual(new Set([2, 4]));
  },
);

test.each([/^PUT .*claim/, /^PUT .*manifest/])(
  'a backup that waits at %s goes on at each step of a prune',
  async (stop) => {
    const { at, early, late, checkAndEmpty } = await prepare({ lockDays: 0 });
    for (let step = 0, isStopped = true; isStopped; step++) {
      const base = await early.backUp(at);
      const backup = await runUntil(at, stop, late.backUp);
      const prune = await runUntil(at, step, (one) => call(one, 'prune', [base.id]));
      const { id } = await backup.finish();
      await prune.finish();
      expect(await checkAndEmpty()).toEqual([id]);
      ({ isStopped } = prune);
    }
  },
);

test('a backup that a prune takes for abandoned at any step is whole, or fails', async () => {
  const { at, hoursLater, early, late, checkAndEmpty } = await prepare();
  const failures = new Set<string>();
  for (let step = 0, isStopped = true; isStopped; step++) {
    const base = await early.backUp(at);
    const backup = await runUntil(at, step, late.backUp);
    await call(hoursLater, 'prune', [base.id]);
    const made = await backup.finish().catch((error) => void failures.add(error.code));
    expect(await checkAndEmpty()).toEqual(made ? [made.id] : []);
    ({ isStopped } = backup);
  }
  expect([...failures]).toEqual(['conflict']);
});

test('a backup and a prune may lose the server for good at any request', async () => {
  const { at, early, late, checkAndEmpty } = await prepare();
  const counts = new Set<number>();
  for (let step = 0, requests = Infinity; requests >= step; step++) {
    const base = await early.backUp(at);
    requests = 0;
    const failing = await proxied(at, () => (requests++ < step ? undefined : 403));
    await late
      .backUp(failing)
      .then(({ id }) => call(failing, 'prune', [base.id, id]))
      .catch(() => undefined);
    counts.add((await checkAndEmpty()).length);
  }
  expect(counts).toEqual(new Set([0, 1, 2]));
});
