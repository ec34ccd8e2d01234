// A cluster whose backups are made by the real task, and kept as a list without their data.

import type { Backup } from '../../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { JsonValue } from '../../../../src/model/json.ts';
import type { BackupRepositories } from '../../../../src/ports/backup-repositories.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster } from '../../../support/cluster.ts';

export const repository = '/mnt/share/web';

const finished = <Result>(result: Result) => ({ done: Promise.resolve(result), cancel() {} });

export class ListedCluster {
  readonly cluster = new Cluster({ hosts: 3 });
  /** The paths at which there is a repository. */
  readonly paths = new Set<string>();
  backups: Backup[] = [];
  /** That of the newest backup stands for all. */
  definition: object = {};
  /** What a verification finds. */
  corrupt: string[] = [];
  verifications = 0;
  /** What the next writes find when they read back: damage that they avoid, or that fails them. */
  findings: ('avoided' | 'too late')[] = [];

  /** `web` is off, and has one backup. */
  async start(): Promise<this> {
    for (const machine of this.cluster.machines)
      machine.virtual.repositories = this.#port() as BackupRepositories;
    this.cluster.workload.intervalMs = 2000;
    await this.cluster.start();
    await this.cluster.makeWeb({
      disks: [{ sizeBytes: 2 ** 20 }],
      nics: [{ user: true }],
      boot: 'counter',
    });
    await this.backUp();
    return this;
  }

  /** Of the first host that is up. */
  get manager() {
    return this.cluster.machines.find(({ host }) => host !== null)!.manager;
  }

  result<Result>(begun: Promise<Task<Result>>): Promise<Result> {
    const result = begun.then((task) => this.manager.tasks.resultOf(task as Task));
    return this.cluster.wait(result as Promise<Result>);
  }

  backUp(vm = 'web', more: object = {}) {
    return this.result(this.manager.createBackup(vm, { repository, ...more }, null));
  }

  #port(): Partial<BackupRepositories> {
    const info = { id: 'r1', encrypted: false };
    return {
      open: async ({ path }, { create }) => {
        if (create) this.paths.add(path);
        if (this.paths.has(path)) return info;
        throw new HoldfastError('repository-unusable', `There is no backup repository at ${path}`, {
          details: { kind: 'no-repository' },
        });
      },
      write: (_at, { header, definition, disks }) => {
        const finding = this.findings.shift();
        if (finding === 'too late') {
          const done = Promise.reject(new HoldfastError('backup-damaged', 'A pack is corrupt'));
          return { done, cancel() {} };
        }
        const backup = {
          ...header,
          disks,
          readBytes: 0,
          storedBytes: 0,
          incremental: false,
          damaged: false,
        };
        this.definition = definition;
        this.backups.push(backup);
        return finished({ ...backup, ...(finding && { avoidedDamage: 'A pack is corrupt' }) });
      },
      handovers: async () => [],
      news: async () => ({ added: [], removed: [] }),
      list: async () => ({ repository: info, backups: this.backups, unreadable: [] }),
      read: async (_at, id) => ({
        backup: this.backups.find((one) => one.id === id)!,
        definition: this.definition as JsonValue,
      }),
      verify: (_at, ids) => {
        this.verifications += 1;
        this.backups = this.backups.map((one) => ({
          ...one,
          damaged: this.corrupt.includes(one.id),
        }));
        return finished({ backups: ids.length, readBytes: 0, damaged: this.corrupt, problems: [] });
      },
      prune: (_at, ids) => {
        this.backups = this.backups.filter(({ id }) => !ids.includes(id));
        return finished({ freedBytes: 0 });
      },
      holding: (_at, _backups, work) => work(),
      restore: () => finished(null),
    };
  }
}
