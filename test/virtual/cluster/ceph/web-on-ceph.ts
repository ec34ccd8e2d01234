// Three hosts that share a Ceph pool, and the VM `web` with an image in it.

import { expect } from 'vitest';
import type { DiskRequest } from '../../../../src/manager/api.ts';
import type { ClusterEvent, EventType } from '../../../../src/model/events.ts';
import type { Timings } from '../../../../src/model/limits.ts';
import { hasTaskEnded, type Task } from '../../../../src/model/operations/task.ts';
import { scenarioCeph } from '../../../../src/scenario/cluster.ts';
import { Cluster } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;
export const { storage } = scenarioCeph;
export const onCeph: DiskRequest = { sizeBytes: 16 * MiB, storage };
export const quickHang = { guestSilentAfterMs: 3000, guestHungAfterMs: 6000 };

export class WebOnCeph {
  readonly cluster: Cluster;
  readonly #events: ClusterEvent[] = [];

  private constructor(timings: Partial<Timings>) {
    this.cluster = new Cluster({ hosts: 3, ceph: true, timings });
    this.cluster.workload.intervalMs = 1000;
    this.cluster.world.observe({ emitted: (_, event) => this.#events.push(event) });
  }

  /** Without the VM. */
  static async empty(timings: Partial<Timings> = {}): Promise<WebOnCeph> {
    const it = new WebOnCeph(timings);
    await it.cluster.start();
    await it.cluster.addCeph();
    return it;
  }

  /** `web` runs on host-1, and is protected. */
  static async running(disks = [onCeph], timings: Partial<Timings> = {}): Promise<WebOnCeph> {
    const it = await WebOnCeph.empty(timings);
    await it.cluster.runWeb({ disks });
    return it;
  }

  get ceph() {
    return this.cluster.world.ceph;
  }

  /** That of a host which no test stops. */
  get manager() {
    return this.cluster.machine('host-2').manager;
  }

  events(type: EventType): string[] {
    return this.#events.filter((event) => event.type === type).map(({ text }) => text);
  }

  async ended(begun: Promise<{ readonly id: string }>): Promise<Task> {
    const { cluster, manager } = this;
    const { id } = await cluster.wait(begun);
    for (let polls = 0; polls < 300; polls += 1) {
      const task = await cluster.wait(manager.tasks.get(id));
      if (hasTaskEnded(task)) return task;
      await cluster.run(200);
    }
    throw new Error('the task does not end');
  }

  why() {
    return this.cluster.wait(this.manager.why.vm('web'));
  }

  warnings(): string[] {
    return this.manager.status().warnings.map(({ code, text }) => `${code}: ${text}`);
  }

  /** Waits until `web` runs on another host than host-1, and writes there. */
  async restarted(withinMs: number): Promise<void> {
    const { cluster } = this;
    await cluster.until(() => cluster.running('web').some((host) => host !== 'host-1'), withinMs);
    await this.writes();
  }

  /** The first guest of `web` still writes on host-1. */
  async expectUndisturbed(): Promise<void> {
    await this.writes();
    expect([...this.events('vm.evacuating'), ...this.events('vm.exited')]).toEqual([]);
    expect([this.cluster.running('web'), this.cluster.boots('web')]).toEqual([['host-1'], 1]);
  }

  async writes(): Promise<void> {
    const before = this.cluster.writes('web');
    await this.cluster.until(() => this.cluster.writes('web') > before, 3000);
  }
}
