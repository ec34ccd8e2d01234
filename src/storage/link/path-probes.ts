// Detects MTU black holes: paths of the storage network that pass heartbeats and drop data. A probe is a request that
// is larger than any jumbo frame, and so is its response.
//
// On such a path, TCP delivers nothing behind the first large segment, so the session ends and a new one opens. A probe
// that is lost with an old session proves nothing, because the host may be dead. The evidence is a new session, whose
// handshake shows that small frames pass, that ends without answering its first probe.
//
// A witness's connections have small segments, so a probe would prove nothing there. It neither sends nor gets any.

import type { EventType } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import { type LinkMessages, probePayload } from './messages.ts';
import type { Topology } from './topology.ts';

/** Lets the first heartbeats of a session pass before a probe can stall it. They renew the leases. */
const firstProbeAfterMs = 50;
/** New sessions in a row that must lose their probe. */
const strikesForBlackHole = 2;
/** Interval at which one healthy path is probed, each in its turn. */
const routineIntervalMs = 10_000;
/** Interval at which a black hole is probed. Each of these probes costs the session. */
const retryIntervalMs = 30_000;
/** Paths that are probed together to check this host's own link. */
const pathsAtOnce = 3;
/** Longer than a stalled session lasts. A probe that times out on a live session is only slow. */
const probeTimeoutMs = 30_000;

/** What the writer of a disk asks before it blames another host for a fault. */
export interface OwnLink {
  /** Whether a probe that was sent at about this time, or later, has come back from any host. Also true if no probe could
   * tell which end is at fault. */
  hasPassedSince(atMs: number): boolean;
  /** Probes until `hasPassedSince(atMs)` holds, for at most `componentTimeout`. */
  confirm(atMs: number, done: (hasPassed: boolean) => void): void;
  isBlackHole(host: HostId): boolean;
}

export interface PathProbesOptions {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly timings: Timings;
  readonly heartbeats: Pick<Heartbeats, 'lastFrom' | 'isReachable'>;
  readonly topology: Topology;
  readonly members: () => readonly HostId[];
  readonly emit: (type: EventType, text: string) => void;
}

interface Path {
  probedAtMs: number;
  isProbing: boolean;
  /** No probe has been sent on the current session. */
  isNewSession: boolean;
  openedAtMs: number;
  /** When the first probe was sent that was lost since the last one passed; null: the last one passed. */
  lostSinceMs: number | null;
  strikes: number;
}

interface Waiter {
  readonly atMs: number;
  readonly timer: Timer;
  readonly done: (hasPassed: boolean) => void;
}

export class PathProbes implements OwnLink {
  readonly #options: PathProbesOptions;
  readonly #peer: TypedPeer<LinkMessages>;
  readonly #paths = new Map<HostId, Path>();
  readonly #waiters = new Set<Waiter>();
  /** Send time of the newest probe that has come back. */
  #passedAtMs = Number.NEGATIVE_INFINITY;
  /** Send time of the newest question to a witness whose answer has made a probe needless. */
  #excusedAtMs = Number.NEGATIVE_INFINITY;
  #routineAtMs: number;

  constructor(options: PathProbesOptions) {
    const { clock, heartbeats, topology } = options;
    this.#options = options;
    this.#peer = typedPeer<LinkMessages>(options.peer);
    this.#routineAtMs = clock.now() + routineIntervalMs;
    this.#peer.on('link.probe', (from, _body, _payload, reply) => {
      reply.ok(null, probePayload);
      if (this.isBlackHole(from)) this.#probe(from); // it may have been repaired
    });
    this.#peer.on('link.reached', (_from, _body, _payload, reply) =>
      reply.ok(this.#fullHosts().filter((host) => heartbeats.isReachable(host))),
    );
    this.#peer.onSession((host, isUp) => {
      if (!isUp || topology.isFar(host)) return;
      const path = this.#path(host);
      path.openedAtMs = clock.now();
      if (this.isBlackHole(host)) return;
      path.isNewSession = true;
      clock.after(firstProbeAfterMs, () => {
        if (path.isNewSession) this.#probe(host);
      });
    });
  }

  hasPassedSince(atMs: number): boolean {
    // A witness can send no probe, and has no replica that an eviction could leave alone.
    if (this.#options.topology.isWitness(this.#peer.self)) return true;
    // A witness and two hosts: whichever end is at fault, no third host could read either replica.
    const fullHosts = this.#fullHosts().length;
    if (fullHosts <= 2 && this.#options.members().length > fullHosts) return true;
    // One probe serves all disks that time out together. Their requests were lost long before it was sent.
    const passedAtMs = Math.max(this.#passedAtMs, this.#excusedAtMs);
    return passedAtMs >= atMs - this.#options.timings.componentTimeoutMs / 4;
  }

  confirm(atMs: number, done: (hasPassed: boolean) => void): void {
    const { clock, timings } = this.#options;
    if (this.hasPassedSince(atMs)) return done(true);
    const timer = clock.after(timings.componentTimeoutMs, () => {
      this.#waiters.delete(waiter);
      done(false);
    });
    const waiter: Waiter = { atMs, timer, done };
    this.#waiters.add(waiter);
    if (this.#waiters.size === 1) this.#probeOwnLink();
  }

  isBlackHole(host: HostId): boolean {
    return (this.#paths.get(host)?.strikes ?? 0) >= strikesForBlackHole;
  }

  /** Live hosts whose last probe was lost. */
  suspects(): HostId[] {
    const { clock, heartbeats } = this.#options;
    const hosts: HostId[] = [];
    for (const [host, { lostSinceMs }] of this.#paths) {
      if (lostSinceMs === null) continue;
      const heardAtMs = heartbeats.lastFrom(host)?.receivedAtMs ?? Number.NEGATIVE_INFINITY;
      if (clock.now() - heardAtMs < retryIntervalMs) hosts.push(host);
    }
    return hosts.sort();
  }

  /** Whether the fault is at this host's end: two paths are black holes, and none has worked since. */
  isOwnLinkFaulty(): boolean {
    const isUnexplained = (host: HostId) => (this.#path(host).lostSinceMs ?? 0) > this.#passedAtMs;
    return (
      this.suspects().filter((host) => this.isBlackHole(host) && isUnexplained(host)).length > 1
    );
  }

  /** Sends the probes that are due. Call it once per heartbeat interval. */
  poll(nowMs: number): void {
    if (this.#waiters.size > 0) this.#probeOwnLink();
    if (nowMs < this.#routineAtMs) return;
    this.#routineAtMs = nowMs + routineIntervalMs;
    const isDue = (host: HostId) =>
      !this.isBlackHole(host) || nowMs - this.#path(host).probedAtMs >= retryIntervalMs;
    const [oldest] = this.#idleHosts()
      .filter(isDue)
      .sort((a, b) => this.#path(a).probedAtMs - this.#path(b).probedAtMs);
    if (oldest !== undefined) this.#probe(oldest);
    this.#retryBlackHoles(nowMs - 2 * retryIntervalMs); // in a large cluster their turn would come too late
  }

  #retryBlackHoles(probedBeforeMs: number): void {
    for (const [host, { probedAtMs }] of this.#paths) {
      if (this.isBlackHole(host) && probedAtMs <= probedBeforeMs) this.#probe(host);
    }
  }

  /** Probes the paths that are most likely to work. */
  #probeOwnLink(): void {
    const heardAtMs = (host: HostId) => this.#options.heartbeats.lastFrom(host)?.receivedAtMs ?? 0;
    const hosts = this.#idleHosts()
      .filter((host) => !this.isBlackHole(host))
      .sort((a, b) => heardAtMs(b) - heardAtMs(a));
    for (const host of hosts.slice(0, pathsAtOnce)) this.#probe(host);
    if (this.#waiters.size === 0) return;
    const { members, topology } = this.#options;
    for (const host of members()) if (topology.isWitness(host)) this.#askWitness(host);
  }

  /** A host that is left with a witness has nobody to probe. Behind a black hole, the witness would reach two or more
   * hosts with which this one keeps opening sessions. Otherwise they are dead or cut off, or only one path is in doubt. */
  #askWitness(witness: HostId): void {
    const { clock, timings, heartbeats } = this.#options;
    if (!this.#canProbe(witness)) return;
    const path = this.#path(witness);
    const sentAtMs = clock.now();
    // Longer than a stalled session and its redial last.
    const silentSinceMs = sentAtMs - timings.failAfterMs - 2 * timings.heartbeatIntervalMs;
    const isInTouch = (host: HostId) =>
      host !== this.#peer.self &&
      Math.max(
        this.#path(host).openedAtMs,
        heartbeats.lastFrom(host)?.receivedAtMs ?? silentSinceMs,
      ) > silentSinceMs;
    path.isProbing = true;
    this.#peer.request(witness, 'link.reached', null, noPayload, probeTimeoutMs, (error, hosts) => {
      path.isProbing = false;
      if (error !== null || hosts.filter(isInTouch).length > 1) return;
      this.#excusedAtMs = Math.max(this.#excusedAtMs, sentAtMs);
      this.#releaseWaiters();
      if (this.#waiters.size > 0) this.#askWitness(witness);
    });
  }

  #fullHosts(): HostId[] {
    const { members, topology } = this.#options;
    return members().filter((host) => !topology.isWitness(host));
  }

  #idleHosts(): HostId[] {
    const { members, topology } = this.#options;
    return members().filter((host) => !topology.isFar(host) && this.#canProbe(host));
  }

  #canProbe(host: HostId): boolean {
    return host !== this.#peer.self && this.#peer.isConnected(host) && !this.#path(host).isProbing;
  }

  #probe(host: HostId): void {
    const { clock, members } = this.#options;
    if (!this.#canProbe(host) || !members().includes(host)) return;
    const path = this.#path(host);
    const sentAtMs = clock.now();
    const { isNewSession } = path;
    path.isNewSession = false;
    path.isProbing = true;
    path.probedAtMs = sentAtMs;
    this.#peer.request(host, 'link.probe', null, probePayload, probeTimeoutMs, (error) => {
      path.isProbing = false;
      if (error === null) this.#passed(host, sentAtMs);
      else if (error.code === 'unreachable') this.#lost(host, sentAtMs, isNewSession);
    });
  }

  #passed(host: HostId, sentAtMs: number): void {
    const { clock, emit } = this.#options;
    const path = this.#path(host);
    const wasBlackHole = this.isBlackHole(host);
    path.lostSinceMs = null;
    path.strikes = 0;
    this.#passedAtMs = Math.max(this.#passedAtMs, sentAtMs);
    if (wasBlackHole) {
      emit(
        'storage.pathRestored',
        `Large frames pass again between ${this.#peer.self} and ${host}`,
      );
      this.#retryBlackHoles(clock.now());
    }
    this.#releaseWaiters();
    if (this.#waiters.size > 0) this.#probe(host);
  }

  #releaseWaiters(): void {
    for (const waiter of [...this.#waiters]) {
      if (!this.hasPassedSince(waiter.atMs)) continue;
      this.#waiters.delete(waiter);
      waiter.timer.cancel();
      waiter.done(true);
    }
  }

  #lost(host: HostId, sentAtMs: number, isNewSession: boolean): void {
    const path = this.#path(host);
    path.lostSinceMs ??= sentAtMs;
    if (!isNewSession || this.isBlackHole(host)) return;
    path.strikes += 1;
    this.#probeOwnLink(); // to find out at which end the fault is
    if (!this.isBlackHole(host)) return;
    const what = `The storage network drops large frames between ${this.#peer.self} and ${host}`;
    this.#options.emit(
      'storage.pathBlackHole',
      `${what}; check the MTU of their ports and switches`,
    );
  }

  #path(host: HostId): Path {
    let path = this.#paths.get(host);
    if (path === undefined) {
      path = {
        probedAtMs: 0,
        isProbing: false,
        isNewSession: false,
        openedAtMs: Number.NEGATIVE_INFINITY,
        lostSinceMs: null,
        strikes: 0,
      };
      this.#paths.set(host, path);
    }
    return path;
  }
}
