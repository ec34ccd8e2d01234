// `backup files` finds the backup that a VM's name means.

import { expect, it } from 'vitest';
import type { Backup } from '../../../src/model/backup/backup.ts';
import type { BackupRepositories } from '../../../src/ports/backup-repositories.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

const idOf = (day: number): string => `2020010${day}-020000-0000000${day}`;

it("reads a VM's newest backup, also if it is damaged, and says which that is", async () => {
  const backups = ['web', 'web', 'web', 'db'].map(
    (vmName, day): Backup => ({
      ...{ id: idOf(day), vm: `id-of-${vmName}`, vmName, cluster: 'old', createdAt: day },
      ...{ consistency: 'crash', schedule: null, incremental: false, damaged: day === 2 },
      ...{ disks: [], readBytes: 0, storedBytes: 0 },
    }),
  );
  const opened: string[] = [];
  const port: Partial<BackupRepositories> = {
    list: async () => ({ repository: { id: 'r', encrypted: false }, backups, unreadable: [] }),
    async listFiles(_at, id) {
      opened.push(id);
      return { folder: '/', entries: [], next: null };
    },
  };
  const cluster = new Cluster({ hosts: 3 });
  for (const { virtual } of cluster.machines) virtual.repositories = port as BackupRepositories;
  const { run } = await served(cluster);
  const list = async (given: string) => (await run(`backup files list ${given} --from /nas`)).err;
  expect(await list('web')).toContain(`Reading backup ${idOf(2)}`);
  await list(idOf(0));
  expect(await list('mail')).toContain('has backups of web, db');
  expect(opened).toEqual([idOf(2), idOf(0)]);
});
