// The routes about a repository, on a simulated cluster. The repository is a list, and a test ends each of its jobs.

import { expect, it } from 'vitest';
import type { Backup } from '../../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { JsonValue } from '../../../../src/model/json.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { BackupRepositories, NbdDisk } from '../../../../src/ports/backup-repositories.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster } from '../../../support/cluster.ts';
import { appOf, settle, webVm } from '../served-cluster.ts';

const idOf = (day: number): string => `2027010${day}-020000-0000000${day}`;

async function withRepository() {
  const cluster = new Cluster({ hosts: 3, ceph: true });
  const state = {
    backups: [] as Backup[],
    definition: null as JsonValue,
    pruned: [] as string[],
    restore: null as { targets: readonly NbdDisk[]; end(error?: Error): void } | null,
  };
  const finished = <Result>(result: Result) => ({ done: Promise.resolve(result), cancel() {} });
  const repository = { id: 'r', encrypted: false };
  const port: Partial<BackupRepositories> = {
    handovers: async () => [],
    news: async () => ({ added: [], removed: [] }),
    list: async () => ({ repository, backups: state.backups, unreadable: [] }),
    read: async () => ({ backup: state.backups[0]!, definition: state.definition }),
    prune: (_at, ids) => finished({ freedBytes: state.pruned.push(...ids) }),
    restore(_at, _id, targets) {
      const done = new Promise<null>((resolve, reject) => {
        state.restore = { targets, end: (error) => (error ? reject(error) : resolve(null)) };
      });
      return { done, cancel: () => state.restore?.end(new HoldfastError('stopped', 'Stopped')) };
    },
  };
  cluster.machine('host-1').virtual.repositories = port as BackupRepositories;
  await cluster.start();
  const { manager } = cluster.machine('host-2');
  const app = appOf(cluster.machine('host-1'));
  const post = async (url: string, body: object) => {
    const payload = { repository: '/shared/backup', ...body };
    const reply = app.inject({ method: 'POST', url: `/v1/backups/${url}`, payload });
    return (await settle(cluster, reply)).json<Task>();
  };
  async function ended({ id }: Task): Promise<Task> {
    for (; ; await cluster.run(200)) {
      const task = await cluster.wait(manager.tasks.get(id));
      if (hasTaskEnded(task)) return task;
    }
  }
  const web = await cluster.wait(manager.createVm({ ...webVm, nics: [{ user: true }] }));
  state.definition = web.spec as unknown as JsonValue;
  state.backups = [web.id, web.id, 'earlier-web', web.id].map((vm, index) => ({
    id: idOf(index + 1),
    vm,
    vmName: 'web',
    cluster: 'old',
    createdAt: index,
    consistency: 'crash',
    schedule: null,
    incremental: false,
    damaged: false,
    disks: [{ name: 'disk0', ...webVm.disks[0]! }],
    readBytes: 0,
    storedBytes: 0,
  }));
  /** Resolves when the disks are being written. */
  async function restoring(body: object) {
    state.restore = null;
    const task = await post(`${idOf(1)}/restore`, body);
    await cluster.until(() => state.restore !== null, 10_000);
    return { task, ...state.restore! };
  }
  return { cluster, manager, state, web, post, ended, restoring };
}

it('restores into Ceph or the store, and keeps the identity only if it is free', async () => {
  const { cluster, manager, web, post, ended, restoring } = await withRepository();
  await cluster.addCeph('ceph');
  expect(await post(`${idOf(1)}/restore`, {})).toMatchObject({ code: 'name-in-use' });
  async function restored(body: { name?: string; storage?: string }) {
    const { task, targets, end } = await restoring(body);
    expect(targets).toMatchObject([{ name: 'disk0', exportName: 'disk0' }]);
    end();
    expect((await ended(task)).error).toBeNull();
    await cluster.run(500);
    return manager.vm(body.name ?? 'web').spec;
  }
  const second = await restored({ name: 'web2', storage: 'ceph' });
  expect(second.disks).toMatchObject([{ storage: 'ceph' }]);
  expect(second.nics).not.toEqual(web.spec.nics);
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(500);
  expect(await restored({})).toMatchObject({ nics: web.spec.nics, disks: web.spec.disks });
});

it('leaves nothing if a chunk is damaged, the restore is cancelled or its host dies', async () => {
  const { cluster, manager, state, post, ended, restoring } = await withRepository();
  const objects = () => manager.objects({}).map(({ object }) => object);
  const before = objects();
  const damaged = await restoring({ name: 'a' });
  damaged.end(new HoldfastError('backup-damaged', 'Chunk 12 is corrupt'));
  expect((await ended(damaged.task)).error).toMatchObject({
    code: 'backup-damaged',
    message: 'Chunk 12 is corrupt; a was not created',
  });
  const cancelled = await restoring({ name: 'a' });
  await cluster.wait(manager.tasks.cancel(cancelled.task.id));
  expect((await ended(cancelled.task)).state).toBe('cancelled');

  const intact = state.definition as object;
  for (const definition of [null, { ...intact, disks: 7 }, { ...intact, memoryBytes: -1 }]) {
    state.definition = definition as JsonValue;
    const reply = await post(`${idOf(1)}/restore`, { name: 'a' });
    expect(reply).toMatchObject({ code: 'bad-request' });
  }
  state.definition = intact as JsonValue;
  await restoring({ name: 'a' });
  expect(objects()).not.toEqual(before);
  cluster.machine('host-1').crash();
  await cluster.until(() => manager.vms().length === 1, 120_000, 100);
  expect(objects()).toEqual(before);
});

it('prunes each VM by its id, and nothing on a dry run or a doubtful request', async () => {
  const { state, post, ended } = await withRepository();
  const keep = { last: 1 };
  const { result } = await ended(await post('prune', { keep, dryRun: true }));
  expect(result).toMatchObject({ backups: [idOf(1), idOf(2)], kept: 2 });
  for (const [body, code] of [
    [{ keep: {} }, 'bad-request'],
    [{ vm: 'web' }, 'bad-request'],
    [{ keep, backups: [idOf(1)] }, 'bad-request'],
    [{ keep, vm: 'db' }, 'unknown-backup'],
    [{ backups: [idOf(1), idOf(9)] }, 'unknown-backup'],
  ] as const) {
    expect(await post('prune', body)).toMatchObject({ code });
  }
  await ended(await post('prune', {}));
  expect(state.pruned).toEqual([]);
  await ended(await post('prune', { keep, vm: 'web' }));
  expect(state.pruned).toEqual([idOf(1), idOf(2)]);
});
