// Finds the faults of guest networks that no carrier shows: a VLAN that this host's switch port lacks, a switch that
// forwards nothing, or one that drops large frames. See docs/internals/protocols/guest-probes.md.

import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type {
  GuestContact,
  GuestNetwork,
  NetworkFault,
} from '../../model/network/guest-networks.ts';
import { isTestBridge } from '../../model/network/private-networks.ts';
import { AnyNetwork } from '../../peer/any-network.ts';
import type { Environment } from '../../peer/environment.ts';
import type { ProbePorts } from '../../ports/hypervisor/probe-ports.ts';
import type { Job } from '../../ports/jobs.ts';
import type { StorageCatalog } from '../../storage/api/storage.ts';
import { BridgeProber, type ProberContext } from './bridge-prober.ts';
import type { ProbeMessages } from './messages.ts';
import { MtuProbers } from './mtu-probers.ts';
import { UsedVlans } from './used-vlans.ts';

export interface NetworkProbesOptions
  extends Pick<Environment, 'self' | 'peers' | 'clock' | 'jobs' | 'random' | 'log'> {
  readonly ports: ProbePorts;
  readonly catalog: Pick<StorageCatalog, 'vmIds' | 'vm'>;
  /** The bridges of this host. */
  readonly bridges: () => readonly string[];
  readonly timings: Pick<Timings, 'heartbeatIntervalMs' | 'suspectAfterMs'>;
}

const minTransitMs = 500;

export class NetworkProbes {
  readonly #options: NetworkProbesOptions;
  readonly #context: ProberContext;
  readonly #used: UsedVlans;
  readonly #probers = new Map<string, MtuProbers>();
  #faults: readonly NetworkFault[] = [];
  readonly #job: Job;
  #hasMetOthers = false;
  #othersUntilMs = 0;

  constructor(options: NetworkProbesOptions) {
    const { self, peers, timings } = options;
    this.#options = options;
    this.#used = new UsedVlans(options.catalog);
    const transitMs = Math.max(minTransitMs, timings.heartbeatIntervalMs);
    const network = new AnyNetwork<ProbeMessages>(peers);
    this.#context = {
      ...options,
      network,
      others: () =>
        [...new Set(peers.flatMap((peer) => peer.connected()))].filter((host) => host !== self),
      transitMs,
      periodMs: 4 * transitMs,
      timeoutMs: Math.max(2 * transitMs, timings.suspectAfterMs),
    };
    const spec = { intervalMs: this.#context.periodMs, atTick: true };
    this.#job = options.jobs.add('network-probes', { ...spec, run: () => this.#probe() });
    network.serve(
      'network.probe',
      ({ bridge, mtu, challenges }, { from }) =>
        this.#probers.get(bridge)?.of(mtu)?.answer(from, challenges) ?? [],
    );
  }

  /** The same object until they change. */
  get faults(): readonly NetworkFault[] {
    return this.#faults;
  }

  /** Without the networks of tests, which may go at any moment. */
  contacts(): GuestContact[] {
    const lasting = [...this.#probers].flatMap(([bridge, { all }]) =>
      isTestBridge(bridge) ? [] : all,
    );
    return lasting.flatMap((it) => it.contacts());
  }

  /** Probes networks that no VM may use yet, until the caller names others or has not called for a while. */
  also(networks: readonly GuestNetwork[]): true {
    this.#used.others = networks;
    this.#othersUntilMs = this.#options.clock.now() + 10 * this.#context.periodMs;
    return true;
  }

  /** Those of the probed networks whose frames pass to this very host. The usual probes are content with any. */
  async passingTo(host: HostId, networks: readonly GuestNetwork[]): Promise<GuestNetwork[]> {
    const probers = [...this.#probers.values()].flatMap(({ all }) => all);
    return (await Promise.all(probers.map((it) => it.passingTo(host, networks)))).flat();
  }

  start(): void {
    this.#job.start('now');
  }

  #probe(): void {
    const { clock, bridges } = this.#options;
    // A host that is a cluster by itself needs no ports.
    this.#hasMetOthers ||= this.#context.others().length > 0;
    if (clock.now() > this.#othersUntilMs) this.#used.others = [];
    this.#want(this.#used.of(this.#hasMetOthers ? bridges() : []));
    for (const prober of [...this.#probers.values()].flatMap(({ all }) => all))
      void this.#job.attempt('', () => prober.probe(() => this.#collect()));
  }

  stop(): void {
    this.#job.stop();
    this.#want(new Map());
  }

  #want(vlans: ReadonlyMap<string, readonly number[]>): void {
    const { ports } = this.#options;
    ports.want(vlans);
    for (const [bridge, { all }] of this.#probers) {
      if (vlans.has(bridge)) continue;
      for (const prober of all) prober.setVlans([]);
      this.#probers.delete(bridge);
    }
    for (const [bridge, list] of vlans) {
      const probers = this.#probers.getOrInsertComputed(
        bridge,
        () => new MtuProbers(new BridgeProber(bridge, this.#context)),
      );
      probers.small.setVlans(list);
      probers.want(this.#used.byMtu(bridge), ports.mtuOf(bridge));
    }
    this.#collect();
  }

  #collect(): void {
    const faults = [...this.#probers.values()].flatMap((probers) => probers.review());
    if (JSON.stringify(faults) !== JSON.stringify(this.#faults)) this.#faults = faults;
  }
}
