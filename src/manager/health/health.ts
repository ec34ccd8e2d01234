// The status as people get it: that of `status.ts`, with the forecast of failures and the outages of dead hosts.

import type { ClusterReply, HostReply } from '../../schema/cluster/cluster.ts';
import type { Capacity } from '../capacity/capacity.ts';
import type { ManagerContext } from '../context/manager.ts';
import type { ClusterHistory } from '../history/history.ts';
import type { HostInfo } from '../replies.ts';
import { Outages } from './outages.ts';

export class ClusterHealth {
  readonly #context: ManagerContext;
  readonly #capacity: Capacity;
  readonly #outages: Outages;

  constructor(context: ManagerContext, capacity: Capacity, history: ClusterHistory) {
    this.#context = context;
    this.#capacity = capacity;
    this.#outages = new Outages(context, history);
  }

  async hosts(): Promise<(HostInfo & Pick<HostReply, 'outage'>)[]> {
    await this.#outages.prepare();
    return this.#outages.addTo(this.#context.hosts(), this.#context.views.infos);
  }

  async status(): Promise<ClusterReply> {
    await this.#outages.prepare();
    const { tolerance, warnings } = await this.#capacity.forecast();
    const vms = this.#context.views.infos();
    const status = this.#context.status(vms);
    const hosts = this.#outages.addTo(status.hosts, () => vms);
    return { ...status, hosts, tolerance, warnings: [...status.warnings, ...warnings] };
  }
}
