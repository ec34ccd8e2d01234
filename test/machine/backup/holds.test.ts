// A prune ends no reader of a backup, and a dead reader holds nothing for long.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, utimesSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { holding } from '../../../src/backup/holding.ts';
import { createBackupRepositories } from '../../../src/backup/repositories.ts';
import { cleanUp, unmount } from '../platform/fixture.ts';
import { call, digest, KiB, noise, Site, sourceOf } from './fixture.ts';

const contents = [noise('a', 128 * KiB), noise('b', 128 * KiB)];
const reader = 'a'.repeat(24);

async function withTwoDisks() {
  const site = await Site.create();
  const disksWith = (data: readonly Buffer[]) =>
    Promise.all(data.map((one, index) => site.disk(one, 128 * KiB, `disk${index}`)));
  const { id } = await call(site.at, 'write', sourceOf(await disksWith(contents)));
  const emptyDisks = () => disksWith([Buffer.alloc(0), Buffer.alloc(0)]);
  return { site, at: site.at, id, emptyDisks };
}

const digestsOf = (disks: readonly { file: string }[]) =>
  disks.map(({ file }) => digest(readFileSync(file)));
const filesIn = (path: string) =>
  readdirSync(path, { recursive: true, encoding: 'utf8' }).filter((name) => name.includes('/'));

test('a prune at any step of a restore leaves its data, and the next prune frees that', async () => {
  const { at: start, id, emptyDisks } = await withTwoDisks();
  let holds = 0;
  for (let step = 1, isReached = true; isReached; step++) {
    const at = { path: `${start.path}.${step}` };
    cpSync(start.path, at.path, { recursive: true });
    const targets = await emptyDisks();
    let steps = 0;
    await call(at, 'restore', { backup: id, targets }, async () => {
      if (steps++ !== step) return;
      expect(await call(at, 'prune', [id])).toEqual({ freedBytes: 0, held: [id] });
      expect((await call(at, 'list', null)).backups).toEqual([]);
      holds += 1;
    });
    isReached = steps > step;
    expect(digestsOf(targets)).toEqual(contents.map(digest));
    await call(at, 'prune', [id]);
    expect(filesIn(at.path)).toEqual([]);
  }
  expect(holds).toBeGreaterThan(1);
});

test('a copy outlasts a prune of its source', async () => {
  const { at, id } = await withTwoDisks();
  const other = await Site.create();
  const copy = `${id.slice(0, -8)}00000000`;
  let steps = 0;
  const prune = () => steps++ > 0 && call(at, 'prune', [id]);
  await call(other.at, 'copy', { from: at, backup: id, copy, parent: null }, prune);
  expect((await call(at, 'list', null)).backups).toEqual([]);
  expect(await other.restored(copy, 'disk1')).toBe(digest(contents[1]!));
});

test('a hold lasts from one call to the next', async () => {
  const { site, at, id } = await withTwoDisks();
  await createBackupRepositories().holding(at, [id], async () => {
    for (const [index, content] of contents.entries()) {
      expect((await call(at, 'prune', [id])).held).toEqual([id]);
      expect(await site.restored(id, `disk${index}`)).toBe(digest(content));
    }
  });
  await expect(call(at, 'read', id)).rejects.toMatchObject({ code: 'unknown-backup' });
});

test("a hold ends an hour after its last renewal, whatever the pruning host's clock says", async () => {
  const { at, id } = await withTwoDisks();
  const hold = () => call(at, 'hold', { reader, backups: [id] });
  const age = () => utimesSync(`${at.path}/incoming/${id}.${reader}`, 0, 0);
  await hold();
  age();
  await hold();
  cleanUp(() => vi.useRealTimers());
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 86_400_000 });
  expect((await call(at, 'prune', [id])).held).toEqual([id]);
  age();
  expect((await call(at, 'prune', [])).held).toBeUndefined();
  expect(filesIn(at.path)).toEqual([]);
});

test('a hold is renewed for as long as the work lasts, and sooner after a failure', async () => {
  cleanUp(() => vi.useRealTimers());
  vi.useFakeTimers({ now: 0 });
  const minutes: number[] = [];
  const holds = {
    async hold() {
      if (minutes.push(Date.now() / 60_000) === 2) throw new Error('The share is away');
    },
    release: vi.fn<() => Promise<void>>(async () => {}),
  };
  await holding(holds, ['id'], () => vi.advanceTimersByTimeAsync(12 * 60_000));
  await vi.advanceTimersByTimeAsync(3_600_000);
  expect(minutes).toEqual([0, 5, 6, 11]);
  expect(holds.release).toHaveBeenCalledOnce();
});

test('a reader on a read-only share restores, or says that its backup was removed', async () => {
  const { site, at, id, emptyDisks } = await withTwoDisks();
  const readOnly = { path: `${at.path}.read-only` };
  mkdirSync(readOnly.path);
  execFileSync('mount', ['--bind', '-o', 'ro', at.path, readOnly.path]);
  cleanUp(() => unmount(readOnly.path));
  expect(await site.restored(id, 'disk1', readOnly)).toBe(digest(contents[1]!));
  let steps = 0;
  const prune = () => steps++ === 1 && call(at, 'prune', [id]);
  await expect(
    call(readOnly, 'restore', { backup: id, targets: await emptyDisks() }, prune),
  ).rejects.toThrow('while it was being read');
});
