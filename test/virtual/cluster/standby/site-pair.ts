// Two simulated clusters that share a repository. It keeps backups without their data, and its calls can be disturbed.

import { expect } from 'vitest';
import type { VmRequest } from '../../../../src/manager/requests.ts';
import type { LabelledBackup } from '../../../../src/model/backup/backup.ts';
import type { Handover } from '../../../../src/model/backup/handover.ts';
import { absentDisksIn } from '../../../../src/model/backup/missing-disks.ts';
import type { JsonValue } from '../../../../src/model/json.ts';
import { originOf } from '../../../../src/model/standby/standby.ts';
import type { BackupRepositories } from '../../../../src/ports/backup-repositories.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

export type Step = 'read log' | 'back up' | 'add entry' | 'confirm entry';

const jobOf = <Result>(done: Promise<Result>) => ({ done, cancel() {} });

export class Site extends Cluster {
  disturb: (step: Step) => unknown = () => {};
  readonly restoredDisks: string[] = [];

  /** Of the first host that is up. */
  get manager() {
    return this.machines.find(({ host }) => host !== null)!.manager;
  }

  async result<Result>(begun: Promise<Task<Result>>): Promise<Result> {
    return (await this.manager.tasks.resultOf(await begun)) as Result;
  }

  /** This and `promote` resolve with the messages of the failures. */
  async demote(): Promise<string[]> {
    const { vms } = await this.result(this.manager.demotions.start({ all: true }, null));
    return vms.flatMap(({ error }) => error?.message ?? []);
  }

  async promote(order: { force?: boolean; backup?: string } = {}): Promise<string[]> {
    const request = { vms: this.manager.vms().map(({ name }) => ({ vm: name, ...order })) };
    const { vms } = await this.result(this.manager.promotions.start(request, () => true, null));
    return vms.flatMap(({ error }) => error?.message ?? []);
  }

  backUp(vm = 'web') {
    return this.result(this.manager.createBackup(vm, { repository: 'shared' }, null));
  }
}

export class SitePair {
  readonly first: Site;
  readonly second: Site;
  readonly log: Handover[] = [];
  readonly #backups = new Map<string, { backup: LabelledBackup; definition: JsonValue }>();
  mayRunTwice = false;

  constructor(options: Partial<ClusterOptions> = {}) {
    this.first = new Site({ hosts: 3, seed: 1, writeIntervalMs: 5000, ...options });
    this.second = new Site({ hosts: 3, seed: 2, writeIntervalMs: 5000, ...options });
  }

  /** The VMs run in the first cluster, and have standbys in the second. */
  async start(vms: Record<string, Partial<VmRequest>> = { web: {} }): Promise<this> {
    const { first, second } = this;
    for (const site of [first, second]) {
      for (const { virtual } of site.machines)
        virtual.repositories = this.#port(site) as BackupRepositories;
      await site.start();
      await site.wait(site.manager.namedRepositories.add({ name: 'shared', location: '/shared' }));
    }
    for (const [name, more] of Object.entries(vms)) {
      await this.wait(
        first.manager.createVm({
          name,
          memoryBytes: 96 * 2 ** 20,
          disks: [{ sizeBytes: 2 ** 20 }],
          boot: 'counter',
          ...more,
        }),
      );
      await this.wait(first.manager.startVm(name, {}));
      await this.wait(first.backUp(name));
      await this.wait(
        second.result(second.manager.standbys.add({ vm: name, repository: 'shared' }, null)),
      );
    }
    return this;
  }

  /** The number of guests of `web` in each cluster. */
  get guests(): number[] {
    return [this.first, this.second].map((site) => site.running('web').length);
  }

  async run(ms: number, isDone = () => false): Promise<void> {
    for (let leftMs = ms; leftMs > 0 && !isDone(); leftMs -= 100) {
      await this.first.run(100);
      await this.second.run(100);
      if (!this.mayRunTwice) expect(this.guests).toContain(0);
    }
  }

  async wait<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => (isDone = true));
    await this.run(120_000, () => isDone);
    expect(isDone).toBe(true);
    return work;
  }

  #port(site: Site): Partial<BackupRepositories> {
    const { log } = this;
    const backups = this.#backups;
    return {
      open: async () => ({ id: 'r1', encrypted: false }),
      probe: async () => ({ backups: backups.size, freeBytes: null, notes: [] }),
      write(_at, { header, definition, disks }) {
        const facts = {
          readBytes: 0,
          storedBytes: 0,
          incremental: false,
          damaged: false,
          tags: [],
        };
        const backup = {
          ...header,
          ...facts,
          ...absentDisksIn(definition, disks),
          disks,
          origin: originOf(header.vm, definition),
        };
        const write = async () => {
          await site.disturb('back up');
          backups.set(header.id, { backup, definition: definition as unknown as JsonValue });
          return backup;
        };
        return jobOf(write());
      },
      news: async (_at, known) => ({
        added: [...backups].flatMap(([id, { backup }]) => (known.includes(id) ? [] : backup)),
        removed: [],
      }),
      list: async () => ({
        repository: { id: 'r1', encrypted: false },
        backups: [...backups.values()].map(({ backup }) => backup),
        unreadable: [],
      }),
      read: async (_at, id) => backups.get(id)!,
      holding: (_at, _backups, work) => work(),
      restore(_at, _id, targets) {
        site.restoredDisks.push(...targets.map(({ name }) => name));
        return jobOf(Promise.resolve(null));
      },
      async handovers() {
        await site.disturb('read log');
        return [...new Map(log.map((entry) => [entry.origin, entry])).values()];
      },
      async addHandover(_at, entry) {
        await site.disturb('add entry');
        const winner = log.find(
          ({ origin, number }) => origin === entry.origin && number === entry.number,
        );
        if (winner === undefined) log.push(entry);
        await site.disturb('confirm entry');
        return winner ?? entry;
      },
    };
  }
}
