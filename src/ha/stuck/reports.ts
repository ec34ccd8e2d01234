// Carries reports of stuck guests to all hosts, and their answers back. The host that has a guest's disk is often out of
// reach on both networks, so every receiver, a witness too, relays a report to the hosts that its sender does not reach.

import type { HostId, VmId } from '../../model/ids.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { StuckGuest } from '../api.ts';
import { peerFor, type StuckContext } from './context.ts';
import { type FullProbe, fullProbes } from './full-probes.ts';
import type { StuckMessages, StuckReport, TakeoverAnswer } from './messages.ts';
import { answerTakeover } from './takeover.ts';

const hopTimeoutMs = 2000;
/** A report that is not repeated within this time is void. */
const keptMs = 8000;

interface Received {
  readonly round: number;
  readonly guests: ReadonlyMap<VmId, StuckGuest>;
  readonly atMs: number;
  readonly answer: Promise<TakeoverAnswer[]>;
}

export class StuckReports {
  readonly #context: StuckContext;
  readonly #received = new Map<HostId, Received>();
  readonly #probe: FullProbe;
  #round = 0;

  constructor(context: StuckContext) {
    this.#context = context;
    this.#probe = fullProbes(context);
    for (const peer of [context.peer, context.storagePeer]) {
      if (peer) typedPeer<StuckMessages>(peer).serve('ha.stuck', (it) => this.#receive(it));
    }
  }

  /** What another host has lately reported of its guest. */
  of(host: HostId, vm: VmId): StuckGuest | undefined {
    return this.#latest(host)?.guests.get(vm);
  }

  /** Resolves with at most one answer of each host, and never rejects. */
  async send(content: Pick<StuckReport, 'guests' | 'units'>): Promise<TakeoverAnswer[]> {
    const { self, membership } = this.#context;
    const others = [...membership.hosts()];
    const relayTo = others.filter((host) => this.#peerFor(host) === null);
    const report = { ...content, host: self, round: ++this.#round, relayTo };
    const answers = await this.#ask(others, report, 2 * hopTimeoutMs);
    return [...new Map(answers.map((it) => [it.host, it])).values()];
  }

  async #receive(report: StuckReport): Promise<TakeoverAnswer[]> {
    const { host, round, guests, units, relayTo } = report;
    let received = this.#latest(host);
    if (received?.round !== round) {
      received = {
        round,
        guests: new Map(guests.map((it) => [it.vm, it])),
        atMs: this.#context.clock.now(),
        answer: answerTakeover(this.#context, units, this.#probe),
      };
      this.#received.set(host, received);
    }
    const relayed = this.#ask(relayTo, { ...report, relayTo: [] }, hopTimeoutMs);
    return (await Promise.all([received.answer, relayed])).flat();
  }

  #latest(host: HostId): Received | undefined {
    const received = this.#received.get(host);
    return received && this.#context.clock.now() - received.atMs < keptMs ? received : undefined;
  }

  async #ask(
    hosts: readonly HostId[],
    report: StuckReport,
    timeoutMs: number,
  ): Promise<TakeoverAnswer[]> {
    const asked = hosts.flatMap(
      (host) => this.#peerFor(host)?.ask(host, 'ha.stuck', report, timeoutMs) ?? [],
    );
    const outcomes = await Promise.allSettled(asked);
    return outcomes.flatMap((it) => (it.status === 'fulfilled' ? it.value : []));
  }

  #peerFor(host: HostId): TypedPeer<StuckMessages> | null {
    return peerFor(this.#context, host);
  }
}
