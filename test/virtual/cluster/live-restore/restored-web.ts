// A cluster whose VM `web` was backed up and removed, and the calls that restore it live. Its guest checks all that it reads.

import { expect } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import type { ClusterOptions } from '../../../support/cluster.ts';
import { MiB, QuietCluster } from '../maintenance/fixture.ts';
import { ended } from '../tasks/support.ts';

export const checks = { vmProblem: () => null, isSchedule: () => true, isJob: () => true };
export const blocks = 16;

export class RestoredWeb {
  readonly cluster: QuietCluster;

  static async backedUp(request: Partial<VmRequest> = {}, options: Partial<ClusterOptions> = {}) {
    const cluster = await QuietCluster.started({ hosts: 3, ...options });
    const web = new RestoredWeb(cluster);
    for (const machine of cluster.world.machines)
      machine.capabilities = { ...machine.capabilities, hasTpm: true, firmwares: ['uefi'] };
    if (options.ceph) await cluster.addCeph();
    await cluster.run(1000);
    // A simulated guest would write to a CD-ROM.
    Object.assign(cluster.workload, { blocks, intervalMs: 10, usesFirstOnly: 'cdrom' in request });
    await cluster.runVm('web', 1, request);
    // The restored guest leaves most blocks as the backup has them.
    cluster.workload.intervalMs = 2000;
    await web.stop();
    await web.backUpAndRemove('web');
    return web;
  }

  static async restoring(...shape: Parameters<typeof RestoredWeb.backedUp>) {
    const web = await RestoredWeb.backedUp(...shape);
    await web.restore();
    await web.writes();
    return web;
  }

  constructor(cluster: QuietCluster) {
    this.cluster = cluster;
  }

  get kept() {
    return this.cluster.world.kept;
  }

  get backup() {
    return this.kept.backups.get(this.kept.newestOf('web'))!;
  }

  get manager() {
    return this.cluster.world.manager()!;
  }

  get vm() {
    return this.manager.vm('web');
  }

  /** It runs the guest. */
  get home() {
    return this.cluster.machine(this.cluster.running('web').join());
  }

  get others() {
    return this.cluster.machines.filter((one) => one !== this.home);
  }

  async backUpAndRemove(name: string): Promise<void> {
    const { cluster, manager, kept } = this;
    const begun = manager.createBackup(name, { repository: kept.path }, null);
    expect((await ended(cluster, manager, begun)).error).toBeNull();
    await cluster.wait(manager.removeVm(name));
  }

  async addBackupOf(name: string, request: Partial<VmRequest>): Promise<void> {
    const size = { memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }] };
    await this.cluster.wait(this.manager.createVm({ name, ...size, ...request }));
    await this.backUpAndRemove(name);
  }

  begin(more: object = {}, name = 'web') {
    const request = { repository: this.kept.path, live: true, ...more };
    return this.cluster.wait(
      this.manager.restores.asNewVm(this.kept.newestOf(name), request, checks, null),
    );
  }

  async restore(more: object = {}): Promise<void> {
    const { error, result } = await ended(this.cluster, this.manager, await this.begin(more));
    expect(error).toBeNull();
    expect(result).not.toHaveProperty('startError');
  }

  stop() {
    return this.cluster.wait(this.manager.stopVm('web', { force: true }));
  }

  start() {
    return this.cluster.wait(this.manager.startVm('web', {}));
  }

  /** Cuts all hosts off from the repository; 0 ends that. */
  outage(forMs = Number.POSITIVE_INFINITY): void {
    for (const { name } of this.cluster.machines) this.kept.cut(name, forMs);
  }

  until(condition: () => boolean, limitMs = 60_000): Promise<void> {
    return this.cluster.until(condition, limitMs, 100);
  }

  is(state: string): Promise<void> {
    return this.until(() => this.vm.liveRestore?.state === state);
  }

  /** A guest that has just booted reads all its blocks first. */
  writes(limitMs = 20_000): Promise<void> {
    const before = this.cluster.writes('web');
    return this.until(() => this.cluster.writes('web') > before, limitMs);
  }

  async reads(): Promise<void> {
    await this.writes();
    this.home.guest('web').reread();
    await this.writes();
  }

  async accept(): Promise<void> {
    await this.cluster.wait(
      this.manager.restores.live.accept('web', this.vm.liveRestore!.missingBytes),
    );
  }

  merged(): Promise<void> {
    this.kept.blockMs = 10;
    return this.until(() => (this.vm.spec.snapshots ?? []).length === 0, 90_000);
  }

  /** The restore ends, and the guest reads everything without the repository: as it runs on, and after a boot. */
  async ends(): Promise<void> {
    const { cluster } = this;
    await this.merged();
    this.outage();
    await this.reads();
    await cluster.wait(this.manager.rebootVm('web'));
    await this.writes();
  }
}
