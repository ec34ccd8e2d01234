// No finished backup is damaged, and nothing stays behind, if the worker dies or hangs, or the share fills up or goes.

import { execFileSync } from 'node:child_process';
import fs, {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  utimesSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, test, vi } from 'vitest';
import { createBackupRepositories } from '../../../src/backup/repositories.ts';
import type { RepositoryAddress } from '../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { patiently } from '../patience.ts';
import { cleanUp, temporaryFolder, unmount } from '../platform/fixture.ts';
import { call, digest, KiB, MiB, noise, Site, sourceOf } from './fixture.ts';

const changing = ['mkdir', 'open', 'write', 'rename', 'link', 'unlink', 'rmdir', 'rm'] as const;

/** Runs `before` ahead of each call of `work` that changes a file. */
async function intercepting(before: (path: unknown) => void, work: () => Promise<unknown>) {
  let isInside = false;
  const spies = changing.map((name) => {
    const original = fs[`${name}Sync`] as (...args: unknown[]) => never;
    return vi.spyOn(fs, `${name}Sync`).mockImplementation((...args: unknown[]) => {
      if (!isInside && (name !== 'open' || args[1] === 'wx')) {
        isInside = true;
        before(args[0]);
        isInside = false;
      }
      return original(...args);
    });
  });
  syncBuiltinESMExports();
  await work().finally(() => {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  });
}

/** Checks all listed backups, and that an hour later a prune of them empties the repository. Returns their ids. */
async function checkAndEmpty(at: RepositoryAddress): Promise<string[]> {
  const { backups, unreadable } = await call(at, 'list', null);
  const ids = backups.map(({ id }) => id);
  await call(at, 'prune', []);
  for (const id of readdirSync(`${at.path}/incoming`))
    utimesSync(`${at.path}/incoming/${id}`, 0, 0);
  await call(at, 'prune', []);
  const verified = await call(at, 'verify', ids);
  expect({ unreadable, ...verified }).toMatchObject({ unreadable: [], damaged: [] });
  expect(verified.backups).toBe(ids.length);
  await call(at, 'prune', ids);
  const left = readdirSync(at.path, { recursive: true, encoding: 'utf8' });
  expect(left.filter((name) => name.includes('/'))).toEqual([]);
  return ids;
}

/** A first backup, and a disk that has half of its data. */
async function withBackup(site: Site) {
  const [shared, old] = [noise('a', 128 * KiB), noise('b', 128 * KiB)];
  const first = (await site.backUp(Buffer.concat([shared, old]))).id;
  const content = Buffer.concat([shared, noise('c', 128 * KiB)]);
  return { site, at: site.at, first, content, source: sourceOf([await site.disk(content)]) };
}

test('a backup and a prune may be killed before any call that changes a file', async () => {
  const { at, first, source } = await withBackup(await Site.create());
  const states: string[] = [];
  const keepState = (): void => {
    states.push(`${at.path}.${states.length}`);
    cpSync(at.path, states.at(-1)!, { recursive: true });
  };
  await intercepting(keepState, async () => {
    await call(at, 'write', source);
    await call(at, 'prune', [first]);
    await call(at, 'prune', [source.header.id]);
  });
  const seen = new Set<string>();
  for (const path of states) seen.add((await checkAndEmpty({ path })).join());
  const { id } = source.header;
  expect([...seen].map((ids) => ids.split(',').sort())).toEqual([
    [first],
    [first, id].sort(),
    [id],
    [''],
  ]);
});

test('a backup stores again what a prune deletes just before it is referenced', async () => {
  const { site, at, first, source, content } = await withBackup(await Site.create());
  const [pack] = site.names('packs');
  const module = new URL('../../../src/backup/worker/carry-out.ts', import.meta.url);
  const request = JSON.stringify({ name: 'prune', at, args: [first] });
  const script = `(await import('${module.href}')).carryOut(${request}, { async step() {} })`;
  const prune = (path: unknown): void => {
    if (path !== `${at.path}/refs/${pack}/${source.header.id}`) return;
    execFileSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', script]);
  };
  await intercepting(prune, () => call(at, 'write', source));
  expect(site.names('packs')).not.toContain(pack);
  expect(await site.restored(source.header.id)).toBe(digest(content));
});

test('two backups and a prune of their base may take turns in any order', async () => {
  const { at: start, first, source } = await withBackup(await Site.create());
  const other = sourceOf(source.disks, 'db');
  const storedBytes = new Set<number>();
  // Each of the three in turn stops at each of its steps, until the other two are done.
  for (const stopped of [0, 1, 2]) {
    for (let step = 0, isReached = true; isReached; step++) {
      const at = { path: `${start.path}.${stopped}.${step}` };
      cpSync(start.path, at.path, { recursive: true });
      const all = [
        (hook?: () => unknown) => call(at, 'prune', [first], hook),
        (hook?: () => unknown) => call(at, 'write', source, hook),
        (hook?: () => unknown) => call(at, 'write', other, hook),
      ];
      const others = () => Promise.all(all.flatMap((one, i) => (i === stopped ? [] : one())));
      let steps = 0;
      await all[stopped]!(() => steps++ === step && others());
      isReached = steps > step;
      if (!isReached) await others();
      storedBytes.add((await call(at, 'read', source.header.id)).backup.storedBytes >> 16);
      expect((await checkAndEmpty(at)).sort()).toEqual([source.header.id, other.header.id].sort());
    }
  }
  // In chunks: it has both shared the data of the pruned backup, and come too late for that.
  expect([...storedBytes]).toEqual(expect.arrayContaining([2, 4]));
});

test('a full share fails the backup, which frees what it has written', async () => {
  const site = new Site(await temporaryFolder(), false);
  mkdirSync(site.at.path);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', site.at.path]);
  cleanUp(() => unmount(site.at.path));
  await call(site.at, 'open', { create: true });
  const { at, first, source } = await withBackup(site);
  await expect(site.backUp(noise('d', 2 * MiB))).rejects.toMatchObject({ code: 'disk-full' });
  await call(at, 'write', source);
  expect(await checkAndEmpty(at)).toEqual([first, source.header.id]);
});

test('a share that goes at any step fails the backup, which writes nothing in its place', async () => {
  const { at, first, source } = await withBackup(await Site.create());
  const away = `${at.path}.away`;
  let failures = 0;
  for (; ; failures++) {
    let steps = 0;
    const unmountAtStep = (): void => {
      if (steps++ !== failures) return;
      renameSync(at.path, away);
      mkdirSync(at.path);
    };
    const error = await call(at, 'write', sourceOf(source.disks), unmountAtStep).then(
      () => null,
      (reason: unknown) => reason,
    );
    if (steps <= failures) break;
    expect(error).toMatchObject({ code: 'repository-unusable' });
    expect(readdirSync(at.path)).toEqual([]);
    renameSync(away, at.path);
  }
  expect(failures).toBeGreaterThan(4);
  expect(await checkAndEmpty(at)).toEqual([first, expect.any(String)]);
});

test('a prune deletes nothing that only seemed unused while the share was away', async () => {
  const { at, first } = await withBackup(await Site.create());
  const away = `${at.path}.away`;
  for (let goesAt = 0; goesAt < 3; goesAt++) {
    for (const returnsAt of [goesAt + 1, goesAt + 2, goesAt + 3]) {
      let steps = 0;
      await call(at, 'prune', [], () => {
        if (steps === goesAt) renameSync(at.path, away);
        if (steps++ === returnsAt) renameSync(away, at.path);
      }).catch(() => undefined);
      if (existsSync(away)) renameSync(away, at.path);
    }
  }
  expect(await checkAndEmpty(at)).toEqual([first]);
});

test('a source that breaks fails the backup, of which a prune leaves nothing', async () => {
  const site = await Site.create();
  const disk = await site.disk(noise('a', 12 * MiB));
  const breakIt = () => site.names('packs').length > 0 && disk.stop();
  await expect(call(site.at, 'write', sourceOf([disk]), breakIt)).rejects.toMatchObject({
    code: 'disk-error',
  });
  await call(site.at, 'pruneInterrupted', []);
  expect(['backups', 'incoming', 'packs', 'refs'].flatMap((one) => site.names(one))).toEqual([]);
});

test('a worker that is killed, hangs or is cancelled publishes nothing', async () => {
  const { at, first, source } = await withBackup(await Site.create());
  const workers = (): number[] =>
    readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8')
      .split(' ')
      .filter((pid) => pid !== '')
      .filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('backup-worker'))
      .map(Number);
  const signal = (name: string) => () => process.kill(workers()[0]!, name);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  cleanUp(() => vi.useRealTimers());
  const faults = {
    'repository-unusable': signal('SIGKILL'),
    timeout: () => signal('SIGSTOP')() && vi.advanceTimersByTime(120_000),
    stopped: (cancel: () => void) => cancel(),
  };
  for (const [code, fault] of Object.entries(faults)) {
    const confirm = () => new Promise<void>(() => void fault(() => job.cancel()));
    const job = createBackupRepositories().write(at, sourceOf(source.disks), () => {}, confirm);
    await expect(job.done).rejects.toMatchObject({ code });
    await vi.waitFor(() => expect(workers()).toEqual([]), patiently);
  }
  expect(await checkAndEmpty(at)).toEqual([first]);
});

test('a backup whose view has broken is not published', async () => {
  const { at, first, source } = await withBackup(await Site.create());
  const broken = new HoldfastError('disk-error', 'the view has broken');
  const confirm = () => Promise.reject(broken);
  const job = createBackupRepositories().write(at, sourceOf(source.disks), () => {}, confirm);
  await expect(job.done).rejects.toBe(broken);
  expect(await checkAndEmpty(at)).toEqual([first]);
});

test('a worker that starts slowly is not taken for a stalled share', async () => {
  const { at } = await withBackup(await Site.create());
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  cleanUp(() => vi.useRealTimers());
  function listAfter(startMs: number): Promise<unknown> {
    const listing = createBackupRepositories().list(at);
    vi.advanceTimersByTime(startMs);
    return listing;
  }
  await expect(listAfter(200_000)).resolves.toEqual(await call(at, 'list', null));
  await expect(listAfter(300_000)).rejects.toThrow('The backup worker has not started');
});
