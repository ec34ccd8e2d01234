// A cluster in which the VM `web` runs on a source and can migrate to a target. The master is a third host.

import { expect } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import type { ClusterEvent } from '../../../../src/model/events.ts';
import type { Migration, MigrationRequest } from '../../../../src/model/ha/migration.ts';
import type { Timings } from '../../../../src/model/limits.ts';
import type { Point } from '../../../../src/ports/probe.ts';
import { Cluster, type Machine } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;

export class Migrating {
  readonly cluster: Cluster;
  readonly source: Machine;
  readonly target: Machine;
  readonly master: Machine;
  /** The events of all hosts since the VM was protected. */
  readonly events: ClusterEvent[] = [];

  private constructor(cluster: Cluster) {
    const master = cluster.machines[0]?.manager.status().master ?? '';
    const [source, target] = cluster.machines.filter(({ name }) => name !== master);
    this.cluster = cluster;
    this.master = cluster.machine(master);
    this.source = source as Machine;
    this.target = target as Machine;
  }

  /** `beforeStart` runs when the VM exists. */
  static async setUp(
    options: {
      readonly hosts?: number;
      readonly timings?: Partial<Timings>;
      readonly vm?: Partial<VmRequest>;
      readonly beforeStart?: (it: Migrating) => Promise<void>;
    } = {},
  ): Promise<Migrating> {
    const cluster = await Cluster.started({
      hosts: options.hosts ?? 3,
      timings: options.timings ?? {},
    });
    const it = new Migrating(cluster);
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], ...options.vm });
    await options.beforeStart?.(it);
    await cluster.wait(it.source.manager.startVm('web', { on: it.source.name }));
    await cluster.run(1500);
    cluster.world.observe({ emitted: (_, event) => it.events.push(event) });
    return it;
  }

  /** Returns the id of the migration. */
  async begin(request: MigrationRequest = {}): Promise<string> {
    const ordered = this.master.manager.migrations.start('web', {
      to: this.target.name,
      ...request,
    });
    return (await this.cluster.wait(ordered))[0]?.id ?? '';
  }

  ended(id: string): Promise<Migration> {
    return this.cluster.wait(this.master.manager.migrations.wait(id));
  }

  async migrate(request: MigrationRequest = {}): Promise<Migration> {
    return this.ended(await this.begin(request));
  }

  /** Begins a migration that copies for three seconds, and returns in its first. */
  async beginSlow(): Promise<string> {
    const id = await this.begin({ bandwidthBytesPerSecond: 32 * MiB });
    await this.cluster.until(
      () => this.source.manager.vm('web').migration?.phase === 'copying',
      2000,
    );
    return id;
  }

  /** Acts when a host reaches the point for the first time, before its next line. */
  at(point: Point['at'], act: () => void): void {
    let isDone = false;
    this.cluster.world.observe({
      reached: (_, { at }) => {
        if (isDone || at !== point) return;
        isDone = true;
        act();
      },
    });
  }

  hasReached(point: Point['at']): boolean {
    return this.cluster.points.some(({ at }) => at === point);
  }

  eventTypes(prefix: string): string[] {
    return this.events.map(({ type }) => type).filter((type) => type.startsWith(prefix));
  }

  /** One guest is left, and it works. `boots`: 1 if it is still the first one. `processes` includes incoming ones. */
  async expectWorking(on: Machine | null, boots: number, processes = 1): Promise<void> {
    const { cluster } = this;
    const writes = cluster.writes('web');
    await cluster.run(1000);
    expect(cluster.writes('web')).toBeGreaterThan(writes);
    expect(cluster.running('web')).toEqual([on?.name ?? expect.any(String)]);
    expect(cluster.boots('web')).toBe(boots);
    const counts = cluster.machines.map(
      ({ virtual }) => virtual.guests.size + virtual.incoming.size,
    );
    expect(counts.reduce((a, b) => a + b)).toBe(processes);
  }
}
