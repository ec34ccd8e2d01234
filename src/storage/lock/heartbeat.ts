// The heartbeats of the storage network: each host sends one message per interval to every host, itself included.
// Heartbeats renew the leases, show which hosts are reachable, and describe each host's store and directory.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, Incarnation } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { FailoverTimings } from '../../model/settings/timing-profile.ts';
import type { Environment } from '../../peer/environment.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import { haveSameDevices, type StoreReport } from '../devices/report.ts';
import type { LeaseHolder } from './holder.ts';
import type { Ack } from './lease.ts';
import type { Heartbeat, HeartbeatAckBody, LockMessages } from './messages.ts';
import type { LeaseVoter } from './voter.ts';

/** Another host's state as of its last heartbeat. */
export interface LastHeartbeat {
  incarnation: Incarnation;
  receivedAtMs: number;
  /** Since when the host's heartbeats have arrived without a gap. */
  sinceMs: number;
  store: StoreReport;
  digest: string;
  /** The lease that it asked for. */
  leaseMs: number;
}

interface KnownHost extends LastHeartbeat {
  /** Silence after which the host counts as unreachable. It is longer than configured here if the host itself has a
   * longer timeout, as while other timings are being rolled out: then its heartbeats may come less often, too. */
  suspectAfterMs: number;
}

/** What an extra heartbeat asks for, and who gets its acknowledgements. */
interface ExtraBeat {
  /** The lease for a planned restart; absent: the usual one. */
  readonly leaseMs?: number;
  readonly onAck: (voter: HostId, ack: Ack) => void;
}

/** A heartbeat that may still be acknowledged. */
interface SentBeat {
  readonly atMs: number;
  /** How long it lets guests run, by the timings with which it was sent. */
  readonly runMs: number;
}

interface HeartbeatsOptions extends Pick<Environment, 'peer' | 'clock' | 'members'> {
  /** As configured. */
  readonly timings: Timings;
  readonly inForce: () => FailoverTimings;
  readonly incarnation: Incarnation;
  readonly holder: LeaseHolder;
  readonly voter: () => LeaseVoter;
  readonly store: () => StoreReport;
  readonly digest: () => string;
  /** If this lease is longer than all before, makes its length durable; it is not granted earlier. */
  readonly allowLease: (leaseMs: number) => void;
  readonly onDigest: (host: HostId, digest: string) => void;
}

export class Heartbeats {
  readonly #options: HeartbeatsOptions;
  readonly #peer: TypedPeer<LockMessages>;
  readonly #hosts = new Map<HostId, KnownHost>();
  readonly #sentAt = new Map<number, SentBeat>();
  /** The heartbeats in `sentAt` whose acknowledgements are awaited. */
  readonly #extraBeats = new Map<number, ExtraBeat>();
  readonly #listeners: (() => void)[] = [];
  #sequence = 0;
  #timer: Timer | null = null;
  /** Hosts that get an extra heartbeat at the end of this turn; null if none is due. */
  #soon: Set<HostId> | null = null;
  /** The hosts that were reachable at the last check, and their stores. */
  readonly #reachableBefore = new Map<HostId, StoreReport>();

  constructor(options: HeartbeatsOptions) {
    this.#options = options;
    this.#peer = typedPeer<LockMessages>(options.peer);
    this.#peer.on('storage.heartbeat', (from, heartbeat) => this.#received(from, heartbeat));
    this.#peer.on('storage.heartbeatAck', (from, body) => this.#acknowledged(from, body));
    this.#peer.onSession((host, up) => {
      if (up) this.beatNow([host]);
      else this.#noticeChanges();
    });
  }

  start(): void {
    this.#beat();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** The timings in force have changed. */
  retime(): void {
    if (this.#timer !== null) this.#beat();
  }

  /** Sends these hosts a heartbeat soon, in addition to the regular one. */
  beatNow(hosts: readonly HostId[]): void {
    if (this.#timer === null) return;
    if (this.#soon === null) {
      this.#soon = new Set();
      this.#options.clock.defer(() => {
        const receivers = this.#soon;
        this.#soon = null;
        if (this.#timer !== null && receivers !== null) this.#send(receivers);
      });
    }
    for (const host of hosts) this.#soon.add(host);
  }

  /** Sends all hosts an extra heartbeat that asks for this lease instead of the configured one. */
  beatForRestart(leaseMs: number, onAck: ExtraBeat['onAck']): void {
    if (this.#timer !== null) this.#send(this.#everyone(), { leaseMs, onAck });
  }

  /** Sends these hosts an extra heartbeat at once. */
  beatAcknowledged(hosts: readonly HostId[], onAck: ExtraBeat['onAck']): void {
    if (this.#timer !== null) this.#send(new Set(hosts), { onAck });
  }

  /** Whether the host is connected and has sent a heartbeat within `suspectAfterMs`. */
  isReachable(host: HostId): boolean {
    if (host === this.#peer.self) return true;
    const heard = this.#hosts.get(host);
    return (
      heard !== undefined &&
      this.#peer.isConnected(host) &&
      this.#options.clock.now() - heard.receivedAtMs < heard.suspectAfterMs
    );
  }

  reachableSince(host: HostId): number | null {
    return this.isReachable(host) ? (this.#hosts.get(host)?.sinceMs ?? null) : null;
  }

  lastFrom(host: HostId): LastHeartbeat | null {
    return this.#hosts.get(host) ?? null;
  }

  /** A host became reachable or unreachable, or its store changed its state. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #beat(): void {
    const { clock, inForce } = this.#options;
    this.#timer?.cancel();
    this.#timer = atTick(clock, inForce().heartbeatIntervalMs, () => this.#beat());
    this.#send(this.#everyone());
  }

  #everyone(): Set<HostId> {
    return new Set([this.#peer.self, ...this.#options.members()]);
  }

  #send(receivers: ReadonlySet<HostId>, extra?: ExtraBeat): void {
    const { inForce, clock, timings, holder } = this.#options;
    const { leaseDurationMs, safetyMarginMs, suspectAfterMs } = inForce();
    this.#sequence += 1;
    this.#sentAt.set(this.#sequence, {
      atMs: clock.now(),
      runMs: leaseDurationMs - safetyMarginMs,
    });
    if (extra !== undefined) this.#extraBeats.set(this.#sequence, extra);
    for (const [old, { atMs }] of this.#sentAt) {
      if (clock.now() - atMs <= timings.leaseDurationMs) break;
      this.#sentAt.delete(old);
      this.#extraBeats.delete(old);
    }
    const heartbeat: Heartbeat = {
      incarnation: this.#options.incarnation,
      sequence: this.#sequence,
      // The profile may have changed since a restart's lease was computed, and `runMs` relies on this much.
      leaseDurationMs: Math.max(extra?.leaseMs ?? 0, leaseDurationMs),
      ...(extra?.leaseMs === undefined ? {} : { isForRestart: true }),
      suspectAfterMs,
      lapsed: holder.lapsedIn(this.#sequence),
      store: this.#options.store(),
      digest: this.#options.digest(),
    };
    const [asked, others] = extra === undefined ? this.#byNeedOfAck(receivers) : [receivers, []];
    this.#peer.sendAll(asked, 'storage.heartbeat', heartbeat);
    this.#peer.sendAll(others, 'storage.heartbeat', { ...heartbeat, needsNoAck: true });
    this.#noticeChanges();
  }

  /** Voters must acknowledge. So must a host whose own heartbeats are too rare to keep the session from timing out. */
  #byNeedOfAck(receivers: Iterable<HostId>): [asked: HostId[], others: HostId[]] {
    const { clock, timings, holder } = this.#options;
    const recentMs = clock.now() - 2 * timings.heartbeatIntervalMs;
    const asked: HostId[] = [];
    const others: HostId[] = [];
    for (const host of receivers) {
      const isHeard = (this.#hosts.get(host)?.receivedAtMs ?? recentMs) > recentMs;
      (isHeard && !holder.isVoter(host) ? others : asked).push(host);
    }
    return [asked, others];
  }

  #noticeChanges(): void {
    let hasChanged = false;
    for (const [host, { store }] of this.#hosts) {
      const before = this.#reachableBefore.get(host);
      if (!this.isReachable(host)) {
        if (this.#reachableBefore.delete(host)) hasChanged = true;
      } else if (before === undefined || !haveSameDevices(before, store)) {
        this.#reachableBefore.set(host, store);
        hasChanged = true;
      }
    }
    if (!hasChanged) return;
    for (const listener of this.#listeners) listener();
  }

  #received(from: HostId, heartbeat: Heartbeat): void {
    const { clock, inForce, timings } = this.#options;
    const now = clock.now();
    const known = this.#hosts.get(from);
    const unbroken = known !== undefined && now - known.receivedAtMs < known.suspectAfterMs;
    const { incarnation, store, digest, leaseDurationMs: leaseMs } = heartbeat;
    // Timers read the store's report, and an error in a timer would end the daemon.
    if (typeof store !== 'object' || store === null) {
      throw new HoldfastError('bad-request', `The heartbeat of ${from} has no store report`);
    }
    const suspectAfterMs = Math.max(inForce().suspectAfterMs, heartbeat.suspectAfterMs);
    if (known === undefined) {
      this.#hosts.set(from, {
        incarnation,
        receivedAtMs: now,
        sinceMs: now,
        store,
        digest,
        leaseMs,
        suspectAfterMs,
      });
    } else {
      known.suspectAfterMs = suspectAfterMs;
      known.receivedAtMs = now;
      if (!unbroken) known.sinceMs = now;
      known.incarnation = incarnation;
      known.store = store;
      known.digest = digest;
      known.leaseMs = leaseMs;
    }
    // The configured lease stays allowed, so that the way back from a shorter one waits for no device.
    this.#options.allowLease(Math.max(leaseMs, timings.leaseDurationMs));
    const number = this.#options.voter().onHeartbeat(from, heartbeat);
    if (number !== null && heartbeat.needsNoAck !== true) {
      this.#peer.send(from, 'storage.heartbeatAck', [
        heartbeat.incarnation,
        heartbeat.sequence,
        number,
      ]);
    }
    this.#options.onDigest(from, heartbeat.digest);
    if (!unbroken) {
      // The host was unreachable, if only between two checks, and a caller may have seen that. So it counts as
      // a change.
      this.#reachableBefore.delete(from);
      this.#noticeChanges();
    }
  }

  #acknowledged(from: HostId, body: HeartbeatAckBody): void {
    const [incarnation, sequence, number] = body;
    const sent = this.#sentAt.get(sequence);
    if (incarnation !== this.#options.incarnation || sent === undefined) return;
    this.#options.holder.acknowledged(
      from,
      { incarnation, sequence, number },
      sent.atMs,
      sent.runMs,
    );
    this.#extraBeats.get(sequence)?.onAck(from, { sequence, sentAtMs: sent.atMs, number });
  }
}
