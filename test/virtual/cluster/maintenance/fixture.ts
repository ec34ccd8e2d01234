// A cluster with quiet guests, for the tests of maintenance and shutdown.

import type { VmRequest } from '../../../../src/manager/api.ts';
import type { EventType } from '../../../../src/model/events.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;

export class QuietCluster extends Cluster {
  readonly #events: { readonly type: EventType; readonly vmName?: string }[] = [];

  static override async started(options: ClusterOptions): Promise<QuietCluster> {
    const cluster = new QuietCluster(options);
    cluster.workload.intervalMs = 2000;
    cluster.world.observe({ emitted: (_, event) => void cluster.#events.push(event) });
    await cluster.start();
    return cluster;
  }

  /** The manager of host-N. */
  at(number: number) {
    return this.machine(`host-${number}`).manager;
  }

  /** Creates and starts a VM with replicas on host-1 and host-2, and a vote on host-3. */
  async runVm(name: string, on: number, more: Partial<VmRequest> = {}): Promise<void> {
    const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);
    const request = { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes: MiB }], hosts, ...more };
    await this.wait(this.at(on).createVm(request));
    await this.wait(this.at(on).startVm(name, { on: hostId(`host-${on}`) }));
    await this.run(500);
  }

  untilOn(name: string, host: string, limitMs = 15_000): Promise<void> {
    return this.until(() => this.running(name).join() === host, limitMs);
  }

  /** The VMs of all events of this type, in their order. */
  vmsOf(type: EventType): (string | undefined)[] {
    return this.#events.filter((event) => event.type === type).map(({ vmName }) => vmName);
  }
}
