// A pool of threads writes and reads the same backups as one thread, and an unchanged segment keeps its frame.
// @longRun

import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { expect, test, vi } from 'vitest';
import type { Calls } from '../../../src/backup/calls.ts';
import { defaultThreads, threadShares } from '../../../src/backup/thread-shares.ts';
import { Codec } from '../../../src/backup/worker/codec.ts';
import { readPackList, StoredBackup } from '../../../src/backup/worker/manifest.ts';
import { Repository } from '../../../src/backup/worker/repository.ts';
import { DirectoryStore } from '../../../src/backup/worker/store/directory-store.ts';
import { ThreadPool } from '../../../src/backup/worker/threads/thread-pool.ts';
import { cleanUp } from '../platform/fixture.ts';
import { call, digest, KiB, MiB, noise, Site, sourceOf } from './fixture.ts';

async function withThreads(encrypted = false) {
  const site = await Site.create({ encrypted });
  const threads = new ThreadPool(2, 0);
  cleanUp(() => threads.close());
  cleanUp(() => vi.restoreAllMocks());
  const run = <Name extends keyof Calls>(name: Name, args: Calls[Name]['args']) =>
    call(site.at, name, args, undefined, threads);
  async function restore(backup: string, sizeBytes: number, salvage = false) {
    const target = await site.disk(Buffer.alloc(0), sizeBytes);
    const losses = await run('restore', { backup, targets: [target], salvage });
    return { losses, digest: digest(readFileSync(target.file)) };
  }
  return { site, threads, run, restore };
}

test('threads store repeats once, fill packs evenly, make patches and find damage', async () => {
  const { site, threads, run, restore } = await withThreads(true);
  const begin: DirectoryStore['begin'] = Reflect.get(DirectoryStore.prototype, 'begin');
  vi.spyOn(DirectoryStore.prototype, 'begin').mockImplementation(async function (
    this: DirectoryStore,
    ...args
  ) {
    return Object.assign(await begin.apply(this, args), { fullPackBytes: 3 * MiB });
  });
  const [twice, text] = [noise('a', MiB), Buffer.alloc(MiB, 'a row ')];
  const before = Buffer.concat([twice, twice, Buffer.alloc(MiB), text, noise('b', 14 * MiB + 512)]);
  const first = await run('write', sourceOf([await site.disk(before)]));
  expect(threads.size).toBe(2);
  expect(first.storedBytes).toBeLessThan(15 * MiB + 64 * KiB);
  const packs = site.names('packs').map((id) => `${site.at.path}/packs/${id}`);
  const sizes = packs.map((file) => statSync(file).size);
  expect(sizes.filter((size) => size < 3 * MiB).length).toBeLessThanOrEqual(1);
  expect(Math.max(...sizes)).toBeLessThan(4 * MiB + 4 * KiB);
  expect(await site.restored(first.id)).toBe(digest(before));

  const changes = ['write -P 7 100k 4k', 'write -P 8 5M 64k', 'write -z 6M 128k'];
  const { disk, content } = await site.changed(before, first.id, changes);
  const { id, storedBytes } = await run('write', sourceOf([disk]));
  expect(storedBytes).toBeLessThan(16 * KiB);
  expect(await restore(id, content.length)).toEqual({ losses: null, digest: digest(content) });
  expect(await run('verify', [id])).toMatchObject({ backups: 1, damaged: [] });

  for (const file of packs) writeFileSync(file, readFileSync(file).fill(1, 20, 30));
  const target = await site.disk(Buffer.alloc(0), before.length);
  const losses = await call(site.at, 'restore', {
    backup: first.id,
    targets: [target],
    salvage: true,
  });
  expect(losses?.bytes).toBeGreaterThanOrEqual(128 * KiB);
  expect(await restore(first.id, before.length, true)).toEqual({
    losses,
    digest: digest(readFileSync(target.file)),
  });
  expect((await run('verify', [first.id])).damaged).toContain(first.id);
  await expect(restore(first.id, before.length)).rejects.toMatchObject({ code: 'backup-damaged' });
});

test('the tasks of a thread that dies or cannot start are done without it', async () => {
  const { site, run } = await withThreads();
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  let tasks = 0;
  vi.spyOn(Worker.prototype, 'postMessage').mockImplementation(function (this: Worker) {
    if (++tasks === 3) this.emit('error', new Error('out of memory'));
  });
  const content = noise('a', 12 * MiB);
  const { id } = await run('write', sourceOf([await site.disk(content)]));
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining('out of memory'));
  expect(await site.restored(id)).toBe(digest(content));
});

test('an unchanged segment keeps its frame, unless one of its packs is lost', async () => {
  const site = await Site.create();
  cleanUp(() => vi.restoreAllMocks());
  const before = Buffer.concat([noise('a', 256 * KiB), Buffer.alloc(64 * MiB), noise('b', MiB)]);
  async function next(content: Buffer, parent: string, change: string) {
    const changed = await site.changed(content, parent, [change]);
    return { ...changed, ...(await call(site.at, 'write', sourceOf([changed.disk]))) };
  }
  const patched = await next(before, (await site.backUp(before)).id, 'write -P 7 100k 4k');
  const seals = vi.spyOn(Codec.prototype, 'seal');
  const encodedFrames = () => seals.mock.calls.filter(([place]) => place.includes('/map-')).length;
  const same = await next(patched.content, patched.id, 'flush');
  expect([same.readBytes, encodedFrames()]).toEqual([0, 0]);
  const job = {
    signal: new AbortController().signal,
    async step() {},
    async confirm() {},
    progress() {},
  };
  const repository = await Repository.open(site.at, job);
  const packs = await readPackList(repository, same.id);
  expect(packs).toHaveLength(2);
  expect(packs).toEqual(expect.arrayContaining(await readPackList(repository, patched.id)));
  await call(
    site.at,
    'prune',
    site.names('backups').filter((id) => id !== same.id),
  );
  expect(await site.restored(same.id)).toBe(digest(patched.content));

  rmSync(`${site.at.path}/packs/${packs.find(({ sizeBytes }) => sizeBytes < 8 * KiB)?.id}`);
  const source = sourceOf([{ ...same.disk, changes: { bitmap: 'dirty', parent: same.id } }]);
  const repaired = await call(site.at, 'write', source);
  expect([repaired.readBytes, encodedFrames()]).toEqual([64 * KiB, 1]);
  expect(await site.restored(repaired.id)).toBe(digest(patched.content));

  const cleared = await next(patched.content, repaired.id, 'write -z 0 256k');
  const { manifest } = await StoredBackup.open(repository, cleared.id);
  expect(manifest.disks[0]?.frames).toBe(1);
  expect(await site.restored(cleared.id)).toBe(digest(cleared.content));
});

test('the calls that compute share the threads of the host', () => {
  const shares = (limit: number, ...names: (keyof Calls)[]) =>
    threadShares(new Map(names.entries()), limit).map(([, threads]) => threads);
  expect(shares(16, 'write', 'list', 'serve')).toEqual([8]);
  expect(shares(8, 'write', 'restore', 'prune', 'verify')).toEqual([3, 3, 2]);
  expect(shares(2, 'write', 'copy', 'fill')).toEqual([1, 1, 1]);
  expect([1, 2, 4, 12, 128].map(defaultThreads)).toEqual([1, 2, 2, 6, 16]);
});
