// Follows tasks, and gives a cluster a repository that keeps the definition of one backup, without its data.

import type { Manager } from '../../../../src/manager/api.ts';
import type { BackupDetail } from '../../../../src/model/backup/backup.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { BackupRepositories } from '../../../../src/ports/backup-repositories.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;
export const repository = '/backups';

export async function ended(
  cluster: Cluster,
  { tasks }: Manager,
  begun: Promise<Task> | Task,
): Promise<Task> {
  const { id } = await cluster.wait(Promise.resolve(begun));
  for (let polls = 0; polls < 300; polls += 1) {
    await cluster.run(200);
    const task = await cluster.wait(tasks.get(id));
    if (hasTaskEnded(task)) return task;
  }
  throw new Error(`Task ${id} does not end`);
}

export async function clusterWithRepository(hosts: number): Promise<Cluster> {
  const cluster = new Cluster({ hosts });
  let last: BackupDetail;
  const repositories: Partial<BackupRepositories> = {
    handovers: async () => [],
    news: async () => ({ added: [], removed: [] }),
    open: async () => ({ id: 'one', encrypted: false }),
    write(_at, { header, definition, disks }) {
      const backup = {
        ...header,
        disks,
        readBytes: 0,
        storedBytes: 0,
        incremental: false,
        damaged: false,
      };
      last = JSON.parse(JSON.stringify({ backup, definition })) as BackupDetail;
      return { done: Promise.resolve(backup), cancel() {} };
    },
    prune: () => ({ done: Promise.resolve({ freedBytes: 0 }), cancel() {} }),
    read: async () => last,
    holding: (_at, _backups, work) => work(),
    restore: () => ({ done: Promise.resolve(null), cancel() {} }),
  };
  for (const { virtual } of cluster.machines)
    virtual.repositories = repositories as BackupRepositories;
  await cluster.start();
  return cluster;
}
