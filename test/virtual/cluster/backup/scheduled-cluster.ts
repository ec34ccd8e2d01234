// A cluster whose backups only take time and leave an entry in a list, and whose wall clocks a test can step.

import { onTestFinished, vi } from 'vitest';
import type { BackupOrder } from '../../../../src/manager/recovery/backup/order.ts';
import type { ScheduleBackend } from '../../../../src/manager/recovery/backup/schedules/context.ts';
import type { Backup } from '../../../../src/model/backup/backup.ts';
import type { ScheduleSettings } from '../../../../src/model/backup/schedule.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { ClusterEvent } from '../../../../src/model/events.ts';
import { type Clock, pause } from '../../../../src/ports/clock.ts';
import { Process } from '../../../../src/simulator/world/process.ts';
import { Cluster } from '../../../support/cluster.ts';

export const minute = 60_000;
export const hour = 60 * minute;

/** The clocks begin at 2026-01-01 00:00 UTC. `web` has one disk. */
export class ScheduledCluster {
  readonly cluster: Cluster;
  /** The host of each backup that was begun. */
  readonly begun: string[] = [];
  readonly events: ClusterEvent[] = [];
  /** Whether each `open` was allowed to create the repository. */
  readonly opens: boolean[] = [];
  /** What is added to the wall clocks. */
  offsetMs = 0;
  backups: Backup[] = [];
  prunes = 0;
  /** The host of each prune that has begun to free data. */
  readonly sweeps: string[] = [];
  sweepMs = 0;
  backupMs = 500;
  missingDisks: string[] = [];
  failing: 'backup' | 'prune' | 'sweep' | null = null;
  /** The ids of VMs whose backups fail. */
  failingVms: string[] = [];
  mostAtOnce = 0;
  #atOnce = 0;

  constructor(hosts = 3) {
    const parts = ({ name }: { name: string }, clock: Clock) => ({
      scheduleBackend: this.#backend(name, clock),
    });
    this.cluster = new Cluster({ hosts, parts });
    this.cluster.workload.intervalMs = 2000;
    this.cluster.world.observe({ emitted: (_, event) => void this.events.push(event) });
    const { wallTime } = Process.prototype;
    const offset = () => this.offsetMs;
    const spy = vi.spyOn(Process.prototype, 'wallTime').mockImplementation(function (
      this: Process,
    ) {
      return wallTime.call(this) + offset();
    });
    onTestFinished(() => spy.mockRestore());
  }

  async start(power: 'running' | 'off', settings: Partial<ScheduleSettings> = {}): Promise<this> {
    await this.cluster.start();
    const request = { disks: [{ sizeBytes: 2 ** 20 }] };
    await (power === 'running' ? this.cluster.runWeb(request) : this.cluster.makeWeb(request));
    await this.set(settings);
    await this.cluster.run(10_000);
    return this;
  }

  /** Through the last host that is up. */
  get manager() {
    return this.cluster.machines.findLast(({ host }) => host !== null)!.manager;
  }

  set(settings: Partial<ScheduleSettings>, name = 'nightly') {
    const all = { calendar: '02:00', repository: '/mnt/backup', ...settings };
    return this.cluster.wait(this.manager.backupSchedules.set('web', name, all));
  }

  async schedule() {
    return (await this.cluster.wait(this.manager.backupSchedules.list('web')))[0]!;
  }

  /** Steps the clocks to a time of January, and lets the schedulers act. */
  stepTo(day: number, timeMs: number, forMs = 7000): Promise<void> {
    this.offsetMs = (day - 1) * 24 * hour + timeMs - Math.floor(this.cluster.now());
    return this.cluster.run(forMs);
  }

  texts(type: ClusterEvent['type']): string[] {
    return this.events.filter((event) => event.type === type).map(({ text }) => text);
  }

  warnings(): string[] {
    const codes = this.manager.status().warnings.map(({ code }) => code);
    return codes.filter((code) => code.startsWith('backup'));
  }

  #backend(host: string, clock: Clock): ScheduleBackend {
    const repository = { id: 'r1', encrypted: false };
    const failure = new HoldfastError('repository-unusable', 'The share is not mounted');
    const backUp = async ({ vm, schedule, skipUnreadable }: BackupOrder) => {
      if (skipUnreadable !== true) throw new Error('one bad block would fail this schedule');
      const id = `b${this.begun.push(host)}`;
      const createdAt = clock.wallTime();
      this.#atOnce += 1;
      this.mostAtOnce = Math.max(this.mostAtOnce, this.#atOnce);
      await pause(clock, this.backupMs);
      this.#atOnce -= 1;
      if (this.failing === 'backup' || this.failingVms.includes(vm)) throw failure;
      const { missingDisks } = this;
      const disks = ['disk0', 'disk1'].flatMap((name) =>
        missingDisks.includes(name) ? [] : { name },
      );
      this.backups.push({
        id,
        vm,
        schedule,
        createdAt,
        damaged: false,
        disks,
        missingDisks,
      } as unknown as Backup);
      this.backups.sort((a, b) => a.createdAt - b.createdAt);
      return { id };
    };
    const prune = async (ids: readonly string[], scope?: string) => {
      this.prunes += 1;
      if (this.failing === 'prune') throw failure;
      this.backups = this.backups.filter(({ id }) => !ids.includes(id));
      if (scope === 'withdraw') return { freedBytes: 0 };
      this.sweeps.push(host);
      if (this.sweepMs > 0) await pause(clock, this.sweepMs);
      if (this.failing === 'sweep') throw failure;
      return { freedBytes: 0 };
    };
    return {
      runBackup: (order) => ({ done: backUp(order) }),
      repositories: {
        open: async (_at, { create }) => {
          this.opens.push(create);
          return repository;
        },
        list: async () => ({ repository, backups: this.backups, unreadable: [] }),
        prune: (_at, ids, scope) => ({ done: prune(ids, scope), cancel() {} }),
      },
    };
  }
}
