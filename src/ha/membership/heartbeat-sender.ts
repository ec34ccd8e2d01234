// Sends this host's heartbeats and its VM list. The list also names the storage hosts that it reaches and its
// capabilities. It is sent whenever it has changed, but at most every 100 ms. A witness only shows the list to users, and its
// line may be narrow. It gets a long list less often, and asks again with each heartbeat that names a newer one.

import type { HostId } from '../../model/ids.ts';
import { healthyLink, type LinkHealth } from '../../model/link-health.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { VmRunner } from '../../runner/api.ts';
import { haLimits } from '../limits.ts';
import type { HaMessages, Handover, Heartbeat, VmList } from '../messages.ts';
import type { MeasuredLoad } from '../placement/measured-load.ts';
import type { ClusterClock } from './cluster-clock.ts';
import type { Claim } from './election.ts';
import type { Membership } from './membership.ts';

interface HeartbeatSenderOptions {
  readonly peer: Peer;
  readonly membership: Membership;
  readonly runner: VmRunner;
  readonly load?: MeasuredLoad;
  readonly instance: string;
  readonly clock: ClusterClock;
}

export class HeartbeatSender {
  readonly #peer: TypedPeer<HaMessages>;
  readonly #options: HeartbeatSenderOptions;
  /** Until when each witness gets no further list. */
  readonly #sparedUntilMs = new Map<HostId, number>();
  #sent: VmList;
  #reaches: readonly HostId[] = [];
  #link = healthyLink;
  #handover: Handover | null = null;
  #isListDue = false;
  #listSentAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: HeartbeatSenderOptions) {
    this.#peer = typedPeer<HaMessages>(options.peer);
    this.#options = options;
    this.#sent = { instance: options.instance, version: 0, vms: [], reaches: [] };
  }

  /** Sends a heartbeat to these hosts. It tells each whether its heartbeats arrive here, so there are at most two
   * different bodies. */
  beat(to: Iterable<HostId>, claim: Claim, master: HostId | null, nowMs: number): void {
    const heard: HostId[] = [];
    const unheard: HostId[] = [];
    for (const host of to) {
      if (!this.#peer.isConnected(host)) continue;
      (this.#options.membership.receivesFrom(host, nowMs) ? heard : unheard).push(host);
    }
    for (const hosts of [heard, unheard]) {
      if (hosts.length === 0) continue;
      const beat = this.#beat(claim, master, hosts === heard);
      this.#peer.sendAll(hosts, 'ha.heartbeat', beat);
    }
  }

  #beat(claim: Claim, master: HostId | null, hearsYou: boolean): Heartbeat {
    const { kind, role, term, reachable } = claim;
    const { cpus, memoryBytes } = kind === 'witness' ? noCapacity : this.#options.runner.capacity();
    const drain = this.#options.runner.drain();
    return {
      instance: this.#options.instance,
      hearsYou,
      kind,
      role,
      master,
      term,
      reachable,
      cpus,
      memoryBytes,
      listVersion: this.#sent.version,
      clock: this.#options.clock.report(),
      ...(this.#link === healthyLink ? {} : { link: this.#link }),
      ...(drain === null ? {} : { drain }),
      ...(this.#options.membership.isFast ? { isFast: true } : {}),
    };
  }

  listChanged(): void {
    this.#isListDue = true;
  }

  /** Sets the hosts of the storage network that this one reaches now. */
  reaches(hosts: readonly HostId[]): void {
    if (hosts.join() === this.#reaches.join()) return;
    this.#reaches = hosts;
    this.#isListDue = true;
  }

  loadChanged(): void {
    this.#isListDue = true;
  }

  setLinkHealth(link: LinkHealth): void {
    this.#link = link;
  }

  setHandover(handover: Handover | null): void {
    this.#handover = handover;
    this.#isListDue = true;
  }

  checkOffer(): void {
    if (this.#options.runner.offer() !== this.#sent.offer) this.#isListDue = true;
  }

  nextListMs(): number {
    return this.#isListDue ? this.#listSentAtMs + haLimits.listPauseMs : Number.POSITIVE_INFINITY;
  }

  /** Sends the list to all members if it changed and the last one is old enough. */
  broadcastList(nowMs: number): void {
    if (nowMs < this.nextListMs()) return;
    this.#isListDue = false;
    this.#listSentAtMs = nowMs;
    const version = this.#sent.version + 1;
    const vms = this.#options.runner.running();
    const offer = this.#options.runner.offer();
    const incoming = this.#options.runner.incoming();
    const unused = this.#options.load?.unused();
    const cpuVersion =
      offer?.cpu === this.#sent.offer?.cpu ? (this.#sent.cpuVersion ?? version) : version;
    this.#sent = {
      instance: this.#options.instance,
      version,
      vms,
      reaches: this.#reaches,
      ...(offer === undefined ? {} : { offer }),
      ...(offer?.cpu === undefined ? {} : { cpuVersion }),
      ...(incoming.length === 0 ? {} : { incoming }),
      ...(unused === undefined ? {} : { unused }),
      ...(this.#handover === null ? {} : { handover: this.#handover }),
    };
    this.sendList(
      [...this.#options.membership.hosts()],
      nowMs,
      cpuVersion === version ? this.#sent : withoutCpu(this.#sent),
    );
  }

  sendList(to: readonly HostId[], nowMs: number, list = this.#sent): void {
    const isDue = (host: HostId) => nowMs >= (this.#sparedUntilMs.get(host) ?? nowMs);
    const due = to.filter((host) => this.#peer.isConnected(host) && isDue(host));
    this.#peer.sendAll(due, 'ha.vms', list);
    const pauseMs = list.vms.length * haLimits.witnessListPauseMs;
    if (pauseMs <= haLimits.listPauseMs) return;
    for (const host of due) {
      if (this.#options.membership.member(host)?.beat?.kind === 'witness')
        this.#sparedUntilMs.set(host, nowMs + pauseMs);
    }
  }

  /** Asks another host for its list. */
  requestList(from: HostId): void {
    this.#peer.send(from, 'ha.wantVms', null);
  }
}

function withoutCpu(list: VmList): VmList {
  if (list.offer === undefined) return list;
  const { cpu: _, ...offer } = list.offer;
  return { ...list, offer };
}

const noCapacity = { cpus: 0, memoryBytes: 0 };
