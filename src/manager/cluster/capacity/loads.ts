// Collects the measured load of all hosts, and answers the same question of the others.

import type { HostId } from '../../../model/ids.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { HostLoad } from '../../../schema/cluster/capacity.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { LoadMeter } from './load-meter.ts';
import type { LoadMessages, VmLoad } from './messages.ts';

const responseTimeoutMs = 1000;

export class Loads {
  readonly #context: VmContext;
  readonly #peer: TypedPeer<LoadMessages>;
  readonly #meter: LoadMeter;

  constructor(context: VmContext) {
    this.#context = context;
    this.#peer = typedPeer<LoadMessages>(context.peer);
    this.#meter = new LoadMeter(context, (loads) =>
      context.ha.measured(new Map(loads.map((it) => [it.vm, it]))),
    );
    this.#peer.serve('capacity.load', () => this.#meter.report());
  }

  /** Hosts that do not answer are left out. */
  async ofVms(): Promise<Map<HostId, readonly VmLoad[]>> {
    const { ha } = this.#context;
    const replies = ha.targets().map(({ host }) =>
      this.#peer.ask(host, 'capacity.load', null, responseTimeoutMs).then(
        (vms) => [[host, vms] as const],
        () => [],
      ),
    );
    return new Map((await Promise.all(replies)).flat());
  }

  /** A host is also left out while it has guests and none of them has been measured. */
  async ofHosts(): Promise<Map<HostId, HostLoad>> {
    const reports = await this.ofVms();
    const loads = new Map<HostId, HostLoad>();
    for (const { host, running } of this.#context.ha.hosts()) {
      const vms = reports.get(host);
      if (vms === undefined || (vms.length === 0 && running.length > 0)) continue;
      loads.set(host, {
        cpus: Math.round(100 * vms.reduce((sum, it) => sum + it.cpus, 0)) / 100,
        memoryBytes: vms.reduce((sum, it) => sum + it.memoryBytes, 0),
      });
    }
    return loads;
  }
}
