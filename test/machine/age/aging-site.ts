// A simulated cluster for the test of age, with a repository that keeps and prunes its backups. It says what its hosts keep.

import { expect } from 'vitest';
import type { Manager } from '../../../src/manager/api.ts';
import type { BackupRepositories } from '../../../src/ports/backup-repositories.ts';
import type { Task } from '../../../src/schema/tasks.ts';
import { virtualRepositories } from '../../../src/simulator/world/copies/repositories.ts';
import { VirtualHistoryFiles } from '../../../src/simulator/world/disk/history-files.ts';
import type { Machine } from '../../../src/simulator/world/machine.ts';
import type { Process } from '../../../src/simulator/world/process.ts';
import { Cluster, type ClusterOptions } from '../../support/cluster.ts';
import { addSize, type Sizes } from './heap-walk.ts';

const timings = { tombstoneAgeMs: 15_000, tombstoneIntervalMs: 5000 };
const limitMs = 300_000;
const finished = <Result>(result: Result) => ({ done: Promise.resolve(result), cancel() {} });

export class AgingSite {
  readonly cluster: Cluster;
  /** Further parts of a daemon. */
  readonly beside: object[] = [];
  /** The callbacks of the pending timers of each machine's daemon. The simulator holds them, and the walk stops there. */
  readonly #timers = new Map<Machine, Set<{ readonly callback: () => void }>>();

  /** `create` may give the machines other repositories. */
  constructor(
    more: Partial<ClusterOptions> = {},
    create = (options: ClusterOptions): Cluster => new Cluster(options),
  ) {
    const ofDaemon = new WeakSet<BackupRepositories>();
    const parts = (machine: Machine, process: Process) => {
      this.#trackTimers(machine, process);
      if (machine.repositories === null || ofDaemon.has(machine.repositories))
        ofDaemon.add((machine.repositories = this.#repositories(machine, process)));
      return {};
    };
    const options = { hosts: 3, writeIntervalMs: 5000, parts, ...more };
    this.cluster = create({ ...options, timings: { ...timings, ...more.timings } });
    this.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
    this.cluster.world.kept.blockMs = 100;
    for (const { virtual } of this.cluster.machines) virtual.history = new VirtualHistoryFiles();
  }

  /** That of host-1, which never restarts. */
  get manager(): Manager {
    return this.cluster.machine('host-1').manager;
  }

  get repository(): string {
    return this.cluster.world.kept.path;
  }

  wait<Result>(work: Promise<Result>): Promise<Result> {
    const late = Promise.withResolvers<never>();
    const timer = this.cluster.world.time.after(limitMs, () => late.reject(new Error('no end')));
    return this.cluster.wait(Promise.race([work, late.promise])).finally(() => timer.cancel());
  }

  /** Waits for a task, and rejects if that fails. */
  async done<Result>(begun: Promise<Task<Result>>): Promise<Result> {
    const task = (await this.wait(begun)) as Task;
    return (await this.wait(this.manager.tasks.resultOf(task))) as Result;
  }

  until(condition: () => boolean): Promise<void> {
    return this.cluster.until(condition, limitMs, 250);
  }

  /** Lets garbage go, and short-lived state expire. */
  async settle(forMs: number): Promise<void> {
    await this.cluster.run(forMs);
    expect(this.cluster.machines.flatMap(({ name, host }) => (host ? [] : name))).toEqual([]);
    // They would only make the snapshot larger.
    this.cluster.points.length = 0;
    this.cluster.log.splice(0, this.cluster.log.length - 80);
  }

  /** All that the daemons keep in memory is reached from these. */
  roots(): object[] {
    return [
      ...this.cluster.machines.map(({ host }) => host!),
      ...this.beside,
      ...[...this.#timers.values()].flatMap((timers) => [...timers].map((it) => it.callback)),
    ];
  }

  /** By the names of the files, without their numbers and ids. */
  files(): Sizes {
    const sizes: Sizes = new Map();
    const add = (name: string, bytes: number) =>
      addSize(sizes, `file ${name.replace(/[\da-f]{8,}|\d+/g, '#')}`, bytes, 1);
    for (const { virtual } of this.cluster.machines) {
      for (const disk of virtual.disks)
        for (const name of disk.files.keys()) add(name, disk.bytesOf(name).length);
      for (const [name, text] of virtual.config.files()) add(name, text.length);
      for (const [name, text] of virtual.history!.files) add(`history/${name}`, text.length);
      for (const [name, text] of virtual.changeFiles.files) add(`changes/${name}`, text.length);
    }
    return sizes;
  }

  #trackTimers(machine: Machine, process: Process): void {
    const pending = new Set<{ readonly callback: () => void }>();
    this.#timers.set(machine, pending);
    const after = process.after.bind(process);
    process.after = (delayMs, callback) => {
      const entry = { callback };
      pending.add(entry);
      const timer = after(delayMs, () => (pending.delete(entry), callback()));
      const cancel = timer.cancel.bind(timer);
      return Object.assign(timer, { cancel: () => (pending.delete(entry), cancel()) });
    };
  }

  #repositories(machine: Machine, process: Process): BackupRepositories {
    const { world } = this.cluster;
    const { backups } = world.kept;
    return {
      ...virtualRepositories(world, machine, process),
      prune(_at, ids) {
        for (const id of ids) {
          backups.delete(id);
          world.copies.parents.delete(id);
        }
        return finished({ freedBytes: 0 });
      },
      verify: (_at, ids) =>
        finished({ backups: ids.length, readBytes: 0, damaged: [], problems: [] }),
      readScreenshot: async () => null,
      writeScreenshot: async () => null,
    };
  }
}
