// Probes the VLANs of one bridge, and answers the probes of other hosts. A VLAN that works costs one round trip with one
// partner in each period. After a loss, several hosts are tried at once, in rounds without a pause. Each size of frames has
// a prober of its own.

import type { HostId } from '../../model/ids.ts';
import type {
  GuestContact,
  GuestNetwork,
  NetworkFault,
} from '../../model/network/guest-networks.ts';
import { isPrivateBridge } from '../../model/network/private-networks.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { append } from '../../model/primitives/multimap.ts';
import type { AnyNetwork } from '../../peer/any-network.ts';
import type { Environment } from '../../peer/environment.ts';
import { pause } from '../../ports/clock.ts';
import type { ProbePorts } from '../../ports/hypervisor/probe-ports.ts';
import { Inbox } from './inbox.ts';
import type { Challenge, ProbeMessages, Testimony } from './messages.ts';
import { type RoundTrip, Segment } from './segment.ts';

export interface ProberContext extends Pick<Environment, 'clock' | 'random'> {
  readonly ports: ProbePorts;
  readonly network: AnyNetwork<ProbeMessages>;
  /** The other hosts that are connected. */
  readonly others: () => readonly HostId[];
  /** The time that a frame may take. */
  readonly transitMs: number;
  readonly periodMs: number;
  readonly timeoutMs: number;
}

/** How many hosts a VLAN without a partner is tried with in one round: before its verdict, and otherwise. */
const helpers = { inDoubt: 4, settled: 2 };
const maxAbsentPeriods = 15;

export class BridgeProber {
  readonly #bridge: string;
  readonly #context: ProberContext;
  readonly #inbox: Inbox;
  /** Undefined: its frames are small. */
  readonly #mtu: number | undefined;
  /** An exchange that takes longer proves nothing: the other host may have forgotten the frames. */
  readonly #maxExchangeMs: number;
  readonly #segments = new Map<number, Segment>();
  /** The hosts that have not been tried in this turn. */
  #untried: HostId[] = [];
  /** Hosts that did not take part, and when they are asked again. */
  readonly #absent = new Map<HostId, { readonly times: number; readonly untilMs: number }>();
  #isProbing = false;

  constructor(bridge: string, context: ProberContext, large?: { mtu: number; inbox: Inbox }) {
    this.#mtu = large?.mtu;
    this.#bridge = bridge;
    this.#context = context;
    this.#maxExchangeMs = 2 * (context.transitMs + context.timeoutMs);
    const receive = () => context.ports.receive(bridge);
    this.#inbox = large?.inbox ?? new Inbox(receive, context.clock, this.#maxExchangeMs);
  }

  /** A prober of the same bridge, with the largest frames of this MTU. */
  withMtu(mtu: number): BridgeProber {
    return new BridgeProber(this.#bridge, this.#context, { mtu, inbox: this.#inbox });
  }

  works(vlan: number): boolean {
    return this.#segments.get(vlan)?.works === true;
  }

  contacts(): GuestContact[] {
    const network = { bridge: this.#bridge, ...(this.#mtu !== undefined && { mtu: this.#mtu }) };
    return [...this.#segments].flatMap(([vlan, { works, contactAtMs: atMs }]) =>
      works && atMs !== null ? { ...network, vlan, atMs } : [],
    );
  }

  setVlans(vlans: readonly number[]): void {
    for (const vlan of this.#segments.keys())
      if (!vlans.includes(vlan)) this.#segments.delete(vlan);
    for (const vlan of vlans)
      if (!this.#segments.has(vlan))
        this.#segments.set(
          vlan,
          new Segment(
            this.#context.periodMs,
            this.#mtu !== undefined,
            isPrivateBridge(this.#bridge),
          ),
        );
  }

  faults(): NetworkFault[] {
    const [bridge, mtu] = [this.#bridge, this.#mtu];
    const nowMs = this.#context.clock.now();
    return [...this.#segments].flatMap(([vlan, segment]): NetworkFault[] => {
      if (!segment.isUnheard(nowMs)) return [];
      if (mtu === undefined) return [{ bridge, vlan, cause: 'unheard' }];
      return [
        { bridge, vlan, cause: 'mtu', mtu, ...(!segment.isSingledOut && { isUnlocated: true }) },
      ];
    });
  }

  /** Runs a round, and more while a verdict is open, unless that is under way. */
  async probe(onRound: () => void): Promise<void> {
    if (this.#isProbing) return;
    this.#isProbing = true;
    try {
      for (let isOpen = true; isOpen; onRound()) isOpen = await this.#round();
    } finally {
      this.#isProbing = false;
    }
  }

  /** Those of the networks on which one round trip to this host passes. It changes no verdict. */
  async passingTo(host: HostId, networks: readonly GuestNetwork[]): Promise<GuestNetwork[]> {
    const ready = this.#ready();
    const own = networks.filter(
      (it) => it.bridge === this.#bridge && it.mtu === this.#mtu && ready.has(it.vlan),
    );
    if (own.length === 0) return [];
    const challenges = own.map(({ vlan }) => this.#challenge(vlan, false));
    const trips = await this.#exchange(host, challenges);
    return own.filter(({ vlan }) => trips.get(vlan)?.hasPassed);
  }

  answer(from: HostId, challenges: readonly Challenge[]): Testimony[] {
    const { ports, clock } = this.#context;
    this.#absent.delete(from);
    const isComplete = this.#inbox.refresh();
    const ready = this.#ready();
    return challenges.flatMap(({ vlan, sent, echo, isBroadcast }) => {
      const segment = ready.get(vlan);
      const hasArrived = this.#inbox.has(vlan, sent);
      if (segment === undefined || !(hasArrived || isComplete)) return [];
      if (hasArrived)
        ports.send(this.#bridge, from, { vlan, token: echo, mtu: this.#mtu }, isBroadcast);
      const { contactAtMs } = segment;
      return {
        vlan,
        silentMs: contactAtMs === null ? null : Math.round(clock.now() - contactAtMs),
      };
    });
  }

  #challenge(vlan: number, isBroadcast: boolean): Challenge {
    const id = this.#context.random.id();
    return { vlan, sent: id.slice(0, 16), echo: id.slice(16), isBroadcast };
  }

  #ready(): Map<number, Segment> {
    const vlans = new Set(this.#context.ports.vlansOf(this.#bridge));
    return new Map([...this.#segments].filter(([vlan]) => vlans.has(vlan)));
  }

  /** Returns whether it has left a verdict open. */
  async #round(): Promise<boolean> {
    const { clock } = this.#context;
    const due = [...this.#ready()].filter(([, segment]) => segment.isDue(clock.now()));
    const plan = new Map<HostId, Challenge[]>();
    const lone = due.map(([, segment]) => segment).filter(({ partner }) => partner === null);
    const count = lone.some(({ isInDoubt }) => isInDoubt) ? helpers.inDoubt : helpers.settled;
    const tried = lone.length === 0 ? [] : this.#nextHosts(count);
    for (const [vlan, { partner, needsBroadcast }] of due) {
      for (const host of partner === null ? tried : [partner])
        append(plan, host, this.#challenge(vlan, needsBroadcast));
    }
    const outcomes = await Promise.all([...plan].map((one) => this.#exchange(...one)));
    const stillReady = this.#ready();
    let isOpen = false;
    for (const [vlan, segment] of due) {
      if (!stillReady.has(vlan)) continue;
      const trips = outcomes.flatMap((outcome) => outcome.get(vlan) ?? []);
      segment.record(trips, clock.now());
      isOpen ||= trips.length > 0 && segment.isInDoubt;
    }
    return isOpen;
  }

  /** Takes the hosts in turns, in a random order: neighbours by name often share a switch. */
  #nextHosts(count: number): HostId[] {
    const { others, clock, random } = this.#context;
    const present = others().filter(
      (host) => clock.now() >= (this.#absent.get(host)?.untilMs ?? 0),
    );
    this.#untried = this.#untried.filter((host) => present.includes(host));
    const chosen = new Set<HostId>();
    while (chosen.size < Math.min(count, present.length)) {
      if (this.#untried.length === 0) this.#untried = present.filter((host) => !chosen.has(host));
      const index = Math.floor(random.next() * this.#untried.length);
      for (const host of this.#untried.splice(index, 1)) chosen.add(host);
    }
    return [...chosen];
  }

  /** Returns the round trips that prove something, by VLAN. A host that is dead or stalled gives none. */
  async #exchange(host: HostId, challenges: readonly Challenge[]): Promise<Map<number, RoundTrip>> {
    const { ports, network, clock, transitMs, periodMs, timeoutMs } = this.#context;
    const [bridge, mtu] = [this.#bridge, this.#mtu];
    const startedAtMs = clock.now();
    for (const { vlan, sent, isBroadcast } of challenges)
      ports.send(bridge, host, { vlan, token: sent, mtu }, isBroadcast);
    await pause(clock, transitMs);
    const testimonies = await network
      .ask(
        host,
        'network.probe',
        { bridge, ...(mtu !== undefined && { mtu }), challenges },
        timeoutMs,
      )
      .catch(() => []);
    const answeredAtMs = clock.now();
    const trips = new Map<number, RoundTrip>();
    if (testimonies.length === 0) {
      const times = this.#absent.get(host)?.times ?? 0;
      const pauseMs = backoffMs({ minMs: periodMs, maxMs: maxAbsentPeriods * periodMs }, times);
      this.#absent.set(host, { times: times + 1, untilMs: answeredAtMs + pauseMs });
      return trips;
    }
    this.#absent.delete(host);
    await pause(clock, transitMs);
    const isConclusive = this.#inbox.refresh() && answeredAtMs - startedAtMs <= this.#maxExchangeMs;
    const echoes = new Map(challenges.map(({ vlan, echo }) => [vlan, echo]));
    for (const { vlan, silentMs } of testimonies) {
      const hasPassed = this.#inbox.has(vlan, echoes.get(vlan) ?? '');
      const contactAtMs = silentMs === null ? null : answeredAtMs - silentMs;
      if (hasPassed || isConclusive) trips.set(vlan, { host, hasPassed, contactAtMs });
    }
    return trips;
  }
}
