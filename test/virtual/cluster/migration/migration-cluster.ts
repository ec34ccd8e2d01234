// A cluster of running VMs, for the tests of the master's queue of migrations. host-1 is its master.

import type { VmRequest } from '../../../../src/manager/api.ts';
import type { Migration, MigrationRequest } from '../../../../src/model/ha/migration.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;
export const GiB = 2 ** 30;
/** A guest of the default size takes 6 s at this rate. */
export const slowly = { bandwidthBytesPerSecond: 16 * MiB };

type Definition = Partial<VmRequest> & { readonly on: number };

export class MigrationCluster extends Cluster {
  static async with(
    vms: Record<string, Definition>,
    options: ClusterOptions = { hosts: 3 },
  ): Promise<MigrationCluster> {
    const cluster = new MigrationCluster(options);
    cluster.workload.intervalMs = options.writeIntervalMs ?? 5000;
    await cluster.start();
    const { manager } = cluster.at(1);
    for (const [name, { on, ...rest }] of Object.entries(vms)) {
      const disks = [{ sizeBytes: MiB }];
      await cluster.wait(manager.createVm({ name, memoryBytes: 96 * MiB, disks, ...rest }));
      await cluster.wait(manager.startVm(name, { on: hostId(`host-${on}`) }));
    }
    await cluster.run(1500);
    return cluster;
  }

  at(number: number) {
    return this.machine(`host-${number}`);
  }

  /** Resolves when the migration is queued. */
  async migrate(name: string, to?: number, request: MigrationRequest = {}, via = 1) {
    const target = to === undefined ? {} : { to: hostId(`host-${to}`) };
    const { migrations } = this.at(via).manager;
    return (await this.wait(migrations.start(name, { ...request, ...target }))) as [
      Migration,
      ...Migration[],
    ];
  }

  outcome({ id }: Migration, via = 1): Promise<Migration> {
    return this.wait(this.at(via).manager.migrations.wait(id));
  }

  /** Such as `a host-1>host-2 user completed`. */
  async history(via = 1): Promise<string[]> {
    const all = await this.wait(this.at(via).manager.migrations.list());
    return all.map(
      ({ name, from, to, reason, phase }) => `${name} ${from}>${to} ${reason} ${phase}`,
    );
  }

  untilOn(name: string, number: number, limitMs: number): Promise<void> {
    return this.until(() => this.running(name).join() === `host-${number}`, limitMs, 100);
  }

  ruleWarnings(via: number): string[] {
    const { warnings } = this.at(via).manager.status();
    return warnings.filter(({ code }) => code === 'vm-breaks-rule').map(({ text }) => text);
  }
}
