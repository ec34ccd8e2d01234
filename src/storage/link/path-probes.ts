// Detects MTU black holes: paths of the storage network that pass heartbeats and drop data. A probe is a request that
// is larger than any jumbo frame, and so is its response.
//
// On such a path, TCP delivers nothing behind the first large segment, so the session ends and a new one opens. A probe
// that is lost with an old session proves nothing, because the host may be dead. The evidence is a new session, whose
// handshake shows that small frames pass, that ends without answering its first probe.

import type { EventType } from '../../model/events.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import { type LinkMessages, probePayload } from './messages.ts';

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
  /** Whether a probe that was sent at about this time, or later, has come back from any host. */
  hasPassedSince(atMs: number): boolean;
  /** Probes until `hasPassedSince(atMs)` holds, for at most `componentTimeout`. */
  confirm(atMs: number, done: (hasPassed: boolean) => void): void;
  isBlackHole(host: HostId): boolean;
}

export interface PathProbesOptions {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly timings: Timings;
  readonly heartbeats: Pick<Heartbeats, 'lastFrom'>;
  readonly members: () => readonly HostId[];
  readonly emit: (type: EventType, text: string) => void;
}

interface Path {
  probedAtMs: number;
  isProbing: boolean;
  /** No probe has been sent on the current session. */
  isNewSession: boolean;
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
  #routineAtMs: number;

  constructor(options: PathProbesOptions) {
    const { clock } = options;
    this.#options = options;
    this.#peer = typedPeer<LinkMessages>(options.peer);
    this.#routineAtMs = clock.now() + routineIntervalMs;
    this.#peer.on('link.probe', (from, _body, _payload, reply) => {
      reply.ok(null, probePayload);
      if (this.isBlackHole(from)) this.#probe(from); // it may have been repaired
    });
    this.#peer.onSession((host, isUp) => {
      if (!isUp || this.isBlackHole(host)) return;
      const path = this.#path(host);
      path.isNewSession = true;
      clock.after(firstProbeAfterMs, () => {
        if (path.isNewSession) this.#probe(host);
      });
    });
  }

  hasPassedSince(atMs: number): boolean {
    // One probe serves all disks that time out together. Their requests were lost long before it was sent.
    return this.#passedAtMs >= atMs - this.#options.timings.componentTimeoutMs / 4;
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
  }

  #idleHosts(): HostId[] {
    return this.#options.members().filter((host) => this.#canProbe(host));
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
      // An older release refuses the probe, so it has received it.
      if (error === null || error.code === 'bad-request') this.#passed(host, sentAtMs);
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
    for (const waiter of [...this.#waiters]) {
      if (!this.hasPassedSince(waiter.atMs)) continue;
      this.#waiters.delete(waiter);
      waiter.timer.cancel();
      waiter.done(true);
    }
    if (this.#waiters.size > 0) this.#probe(host);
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
        lostSinceMs: null,
        strikes: 0,
      };
      this.#paths.set(host, path);
    }
    return path;
  }
}
