// The heartbeats of the storage network: each host sends one message per interval to every host, itself included.
// Heartbeats renew the leases, show which hosts are reachable, and describe each host's store and directory.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, Incarnation } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { FailoverTimings } from '../../model/settings/timing-profile.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { haveSameDevices, type StoreReport } from '../devices/report.ts';
import type { LeaseHolder } from './holder.ts';
import type { Ack } from './lease.ts';
import type { Heartbeat, LockMessages } from './messages.ts';
import type { LeaseVoter } from './voter.ts';

/** Another host's state as of its last heartbeat. */
export interface LastHeartbeat {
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

export interface Heartbeats {
  start(): void;
  stop(): void;
  /** The timings in force have changed. */
  retime(): void;
  /** Sends these hosts a heartbeat soon, in addition to the regular one. */
  beatNow(hosts: readonly HostId[]): void;
  /** Sends all hosts an extra heartbeat that asks for this lease instead of the configured one. */
  beatForRestart(leaseMs: number, onAck: ExtraBeat['onAck']): void;
  /** Sends these hosts an extra heartbeat at once. */
  beatAcknowledged(hosts: readonly HostId[], onAck: ExtraBeat['onAck']): void;
  /** Whether the host is connected and has sent a heartbeat within `suspectAfterMs`. */
  isReachable(host: HostId): boolean;
  reachableSince(host: HostId): number | null;
  lastFrom(host: HostId): LastHeartbeat | null;
  /** A host became reachable or unreachable, or its store changed its state. */
  onChange(listener: () => void): void;
}

export function createHeartbeats(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  /** As configured. */
  readonly timings: Timings;
  readonly inForce: () => FailoverTimings;
  readonly incarnation: Incarnation;
  readonly members: () => readonly HostId[];
  readonly holder: LeaseHolder;
  readonly voter: () => LeaseVoter;
  readonly store: () => StoreReport;
  readonly digest: () => string;
  /** If this lease is longer than all before, makes its length durable; it is not granted earlier. */
  readonly allowLease: (leaseMs: number) => void;
  readonly onDigest: (host: HostId, digest: string) => void;
}): Heartbeats {
  const { clock, timings, inForce, holder } = options;
  const peer = typedPeer<LockMessages>(options.peer);
  const hosts = new Map<HostId, KnownHost>();
  const sentAt = new Map<number, SentBeat>();
  /** The heartbeats in `sentAt` whose acknowledgements are awaited. */
  const extraBeats = new Map<number, ExtraBeat>();
  const listeners: (() => void)[] = [];
  let sequence = 0;
  let timer: Timer | null = null;
  /** Hosts that get an extra heartbeat at the end of this turn; null if none is due. */
  let soon: Set<HostId> | null = null;
  /** The hosts that were reachable at the last check, and their stores. */
  const reachableBefore = new Map<HostId, StoreReport>();

  function beat(): void {
    timer?.cancel();
    timer = clock.after(inForce().heartbeatIntervalMs, beat);
    send(everyone());
  }

  const everyone = () => new Set([peer.self, ...options.members()]);

  function send(receivers: ReadonlySet<HostId>, extra?: ExtraBeat): void {
    const { leaseDurationMs, safetyMarginMs, suspectAfterMs } = inForce();
    sequence += 1;
    sentAt.set(sequence, { atMs: clock.now(), runMs: leaseDurationMs - safetyMarginMs });
    if (extra !== undefined) extraBeats.set(sequence, extra);
    for (const [old, { atMs }] of sentAt) {
      if (clock.now() - atMs <= timings.leaseDurationMs) break;
      sentAt.delete(old);
      extraBeats.delete(old);
    }
    const heartbeat: Heartbeat = {
      incarnation: options.incarnation,
      sequence,
      // The profile may have changed since a restart's lease was computed, and `runMs` relies on this much.
      leaseDurationMs: Math.max(extra?.leaseMs ?? 0, leaseDurationMs),
      ...(extra?.leaseMs === undefined ? {} : { isForRestart: true }),
      suspectAfterMs,
      lapsed: holder.lapsedIn(sequence),
      store: options.store(),
      digest: options.digest(),
    };
    peer.sendAll(receivers, 'storage.heartbeat', heartbeat);
    noticeChanges();
  }

  function isReachable(host: HostId): boolean {
    if (host === peer.self) return true;
    const heard = hosts.get(host);
    return (
      heard !== undefined &&
      peer.isConnected(host) &&
      clock.now() - heard.receivedAtMs < heard.suspectAfterMs
    );
  }

  function noticeChanges(): void {
    let hasChanged = false;
    for (const [host, { store }] of hosts) {
      const before = reachableBefore.get(host);
      if (!isReachable(host)) {
        if (reachableBefore.delete(host)) hasChanged = true;
      } else if (before === undefined || !haveSameDevices(before, store)) {
        reachableBefore.set(host, store);
        hasChanged = true;
      }
    }
    if (!hasChanged) return;
    for (const listener of listeners) listener();
  }

  peer.on('storage.heartbeat', (from, heartbeat) => {
    const now = clock.now();
    const known = hosts.get(from);
    const unbroken = known !== undefined && now - known.receivedAtMs < known.suspectAfterMs;
    const { store, digest, leaseDurationMs: leaseMs } = heartbeat;
    // Timers read the store's report, and an error in a timer would end the daemon.
    if (typeof store !== 'object' || store === null) {
      throw new HoldfastError('bad-request', `The heartbeat of ${from} has no store report`);
    }
    const suspectAfterMs = Math.max(inForce().suspectAfterMs, heartbeat.suspectAfterMs ?? 0);
    if (known === undefined) {
      hosts.set(from, { receivedAtMs: now, sinceMs: now, store, digest, leaseMs, suspectAfterMs });
    } else {
      known.suspectAfterMs = suspectAfterMs;
      known.receivedAtMs = now;
      if (!unbroken) known.sinceMs = now;
      known.store = store;
      known.digest = digest;
      known.leaseMs = leaseMs;
    }
    // The configured lease stays allowed, so that the way back from a shorter one waits for no device.
    options.allowLease(Math.max(leaseMs, timings.leaseDurationMs));
    const number = options.voter().onHeartbeat(from, heartbeat);
    if (number !== null) {
      peer.send(from, 'storage.heartbeatAck', [heartbeat.incarnation, heartbeat.sequence, number]);
    }
    options.onDigest(from, heartbeat.digest);
    if (!unbroken) {
      // The host was unreachable, if only between two checks, and a caller may have seen that. So it counts as
      // a change.
      reachableBefore.delete(from);
      noticeChanges();
    }
  });

  peer.on('storage.heartbeatAck', (from, body) => {
    const [incarnation, sequence, number] = body;
    const sent = sentAt.get(sequence);
    if (incarnation !== options.incarnation || sent === undefined) return;
    holder.acknowledged(from, { incarnation, sequence, number }, sent.atMs, sent.runMs);
    extraBeats.get(sequence)?.onAck(from, { sequence, sentAtMs: sent.atMs, number });
  });

  peer.onSession((host, up) => {
    if (up) beatNow([host]);
    else noticeChanges();
  });

  function beatNow(hosts: readonly HostId[]): void {
    if (timer === null) return;
    if (soon === null) {
      soon = new Set();
      clock.defer(() => {
        const receivers = soon;
        soon = null;
        if (timer !== null && receivers !== null) send(receivers);
      });
    }
    for (const host of hosts) soon.add(host);
  }

  return {
    start: beat,
    stop() {
      timer?.cancel();
      timer = null;
    },
    retime() {
      if (timer !== null) beat();
    },
    beatNow,
    beatForRestart(leaseMs, onAck) {
      if (timer !== null) send(everyone(), { leaseMs, onAck });
    },
    beatAcknowledged(hosts, onAck) {
      if (timer !== null) send(new Set(hosts), { onAck });
    },
    isReachable,
    reachableSince: (host) => (isReachable(host) ? (hosts.get(host)?.sinceMs ?? null) : null),
    lastFrom: (host) => hosts.get(host) ?? null,
    onChange: (listener) => void listeners.push(listener),
  };
}
