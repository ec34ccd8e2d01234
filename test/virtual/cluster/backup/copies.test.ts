// Copies by schedule and by hand. Each repository is a list of backups.

import { expect, it } from 'vitest';
import type { Backup, RepositoryAccess } from '../../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { BackupRepositories, CopyStep } from '../../../../src/ports/backup-repositories.ts';
import { Cluster } from '../../../support/cluster.ts';

const jobOf = <Result>(work: () => Result) => ({ done: Promise.resolve().then(work), cancel() {} });

async function withTwoRepositories(more = {}) {
  const cluster = new Cluster({ hosts: 3 });
  const lists: Record<string, Backup[]> = { '/nas': [], '/far': [] };
  const state = { isDown: false, isNasEncrypted: false, steps: [] as CopyStep[] };
  function add(path: string, backup: Backup): Backup {
    lists[path] = [...lists[path]!, backup].sort((a, b) => a.createdAt - b.createdAt);
    return backup;
  }
  /** By path: the key with which each repository was created. */
  const keys = new Map<string, string | undefined>();
  function opened({ path, key, keyFile }: RepositoryAccess) {
    lists[path] ??= [];
    if (!keys.has(path)) keys.set(path, key ?? keyFile);
    if (keys.get(path) !== (key ?? keyFile)) throw new HoldfastError('wrong-key', 'Another key');
    return {
      id: path,
      encrypted: keys.get(path) !== undefined || (state.isNasEncrypted && path === '/nas'),
    };
  }
  const facts = { disks: [], readBytes: 0, storedBytes: 0, incremental: false, damaged: false };
  const port: Partial<BackupRepositories> = {
    open: async (at) => opened(at),
    handovers: async () => [],
    news: async () => ({ added: [], removed: [] }),
    list: async (at, detail) => ({
      ...(detail && { locked: lists[at.path]!.map(({ id }) => ({ id, until: 1 })) }),
      repository: opened(at),
      backups: lists[at.path]!,
      unreadable: [],
    }),
    write: ({ path }, { header }) => jobOf(() => add(path, { ...header, ...facts })),
    prune: ({ path }, ids) =>
      jobOf(() => {
        lists[path] = lists[path]!.filter(({ id }) => !ids.includes(id));
        return { freedBytes: 0 };
      }),
    copy: (from, to, step) =>
      jobOf(() => {
        if (state.isDown) throw new HoldfastError('repository-unusable', 'No route');
        state.steps.push(step);
        return add(to.path, {
          ...lists[from.path]!.find(({ id }) => id === step.backup)!,
          id: step.copy,
        });
      }),
  };
  for (const { virtual } of cluster.machines) virtual.repositories = port as BackupRepositories;
  await cluster.start();
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 ** 20 }] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.namedRepositories.add({ name: 'far', location: '/far' }));
  const settings = { calendar: '02:00', repository: '/nas', copyTo: 'far', copyKeep: { last: 2 } };
  await cluster.wait(manager.backupSchedules.set('web', 'nightly', { ...settings, ...more }));
  async function runOnce() {
    const before = lists['/nas']!.at(-1);
    await cluster.wait(manager.backupSchedules.run('web', 'nightly'));
    await cluster.until(() => lists['/nas']!.at(-1) !== before, 60_000);
    await cluster.run(3000);
    return (await cluster.wait(manager.backupSchedules.list('web')))[0]!.last!.error;
  }
  const times = (path: string) => lists[path]!.map(({ createdAt }) => createdAt);
  return { cluster, manager, lists, keys, state, runOnce, times };
}

it('a schedule catches up on its copies, prunes them, and never sends an expired one again', async () => {
  const { cluster, manager, state, runOnce, times } = await withTwoRepositories();
  expect(await runOnce()).toBeNull();
  state.isDown = true;
  expect(await runOnce()).toBe('Copying failed: No route');
  state.isDown = false;
  expect([await runOnce(), await runOnce()]).toEqual([null, null]);
  expect(times('/far')).toEqual(times('/nas').slice(2));
  expect(state.steps).toHaveLength(4);
  expect(state.steps[2]).toMatchObject(state.steps[3]!.parent!);
  await expect(cluster.wait(manager.namedRepositories.remove('far'))).rejects.toThrow(
    'web/nightly',
  );
});

it('a schedule keeps the originals that its failing copy still has to send', async () => {
  const { state, runOnce, times } = await withTwoRepositories({
    keep: { last: 1 },
    copyKeep: { last: 3 },
  });
  state.isDown = true;
  for (let run = 0; run < 4; run++) await runOnce();
  const waiting = times('/nas');
  expect(waiting).toHaveLength(3);
  state.isDown = false;
  await runOnce();
  expect(times('/nas')).toHaveLength(1);
  expect(times('/far')).toEqual([...waiting.slice(1), ...times('/nas')]);
});

it('the plan of a prune leaves out locked backups', async () => {
  const { cluster, manager, lists, runOnce } = await withTwoRepositories();
  await runOnce();
  const request = { repository: 'far', backups: [lists['/far']![0]!.id], dryRun: true };
  const task = await cluster.wait(manager.repository.prune(request, null));
  expect(await cluster.wait(manager.tasks.resultOf(task))).toMatchObject({
    removed: 0,
    locked: { count: 1 },
  });
});

it('a copy by hand reports a damaged original, and makes a damaged copy again', async () => {
  const { cluster, manager, lists, runOnce } = await withTwoRepositories();
  for (let run = 0; run < 3; run++) await runOnce();
  for (const [oldest] of Object.values(lists)) Object.assign(oldest!, { damaged: true });
  const copy = (repository: string) =>
    cluster.wait(manager.backupCopies.copy({ repository, to: 'far' }, null));
  const { id } = await copy('/nas');
  await cluster.run(3000);
  expect((await cluster.wait(manager.tasks.get(id))).result).toMatchObject({
    copied: 1,
    present: 1,
    failed: 1,
  });
  await expect(copy('/far')).rejects.toThrow('the same repository');
});

it('a copy of encrypted backups gets their key, and is plain only on request', async () => {
  const { cluster, manager, keys } = await withTwoRepositories();
  const key = 'c2VjcmV0IHNlY3JldCBzZWNyZXQ=';
  await cluster.wait(manager.namedRepositories.add({ name: 'safe', location: '/safe', key }));
  const copy = (to: string, more = {}) =>
    cluster.wait(manager.backupCopies.copy({ repository: 'safe', to, ...more }, null));
  for (const to of ['/usb', '/usb']) await copy(to);
  await copy('/plain', { unencrypted: true });
  await copy('/other', { repository: '/vault', keyFile: '/key' });
  expect(['/usb', '/plain', '/other'].map((to) => keys.get(to))).toEqual([key, undefined, '/key']);
  for (const to of ['far', '/plain']) await expect(copy(to)).rejects.toThrow('would not be');
  await expect(copy('/other')).rejects.toMatchObject({ hint: 'Give its key with --to-key-file.' });
});

it('a schedule or job makes plain copies of encrypted backups only on request', async () => {
  const { cluster, manager, lists, runOnce } = await withTwoRepositories({
    keyFile: '/key',
    copyUnencrypted: true,
  });
  expect(await runOnce()).toBeNull();
  const settings = { calendar: '02:00', repository: '/nas', keyFile: '/key', copyTo: 'far' };
  await expect(cluster.wait(manager.backupJobs.set('all', settings))).rejects.toThrow(
    'would not be',
  );
  expect(lists['/far']).toHaveLength(1);
});

it('a schedule from an earlier release stops making plain copies', async () => {
  const { lists, state, runOnce } = await withTwoRepositories();
  state.isNasEncrypted = true;
  expect(await runOnce()).toContain('would not be');
  expect(lists['/far']).toEqual([]);
});
