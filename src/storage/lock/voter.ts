// The voter's side of leases: whose locks this host refuses to end, and for how long.
//
// With each heartbeat a holder asks this voter for a promise. For `leaseDurationMs` from its receipt, the voter ends
// none of the sender's locks that it has confirmed to it, whoever proposes that. The exceptions are steps that the
// sender takes itself, and VMs that it has listed as lapsed. A majority of such promises is a lease, because any change
// of the record needs a majority, too. A lock that was never confirmed is nobody's lease: its takeover may have
// reached this voter alone, and protecting it would block all others.
//
// A voter that restarts has forgotten its promises. One that was cut off may have missed the renewals of promises
// that others rely on. Both wait for the longest lease that they ever granted.

import type { GraceReport, HoldRequest } from '../../model/ha/keeper.ts';
import type { HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import {
  groupsOf,
  type Lock,
  majority,
  type NamespaceRecord,
  type ObjectRecord,
  sameVoting,
} from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Admission } from '../register/admission.ts';
import { Holds } from './holds.ts';
import type { Heartbeat, VoterNumber } from './messages.ts';
import { usesTicket } from './ticket.ts';

interface Grant {
  /** The store that `incarnation` belongs to. Incarnations count the starts of one store and begin anywhere on a new
   * one, so they cannot be compared between stores. */
  store: StoreId | null;
  incarnation: number;
  sequence: number;
  /** Only moves forward. After a planned restart or a change of the configuration a heartbeat names a shorter lease,
   * while the guard of a guest still goes by the longer one. */
  untilMs: number;
  /** Without the lease for a planned restart. The keeper counts the grace from here. */
  usualUntilMs: number;
  lapsed: ReadonlySet<VmId>;
}

const none: ReadonlySet<VmId> = new Set();

interface LeaseVoterOptions extends Pick<Environment, 'clock' | 'probe'> {
  /** Distinguishes this start of the daemon from all others. */
  readonly incarnation: number;
  /** The longest lease that was ever granted, as far as that is durable. */
  readonly longestLeaseMs: () => number;
  /** Since when the host's heartbeats have arrived without a gap; null if it is silent now. */
  readonly reachableSince: (host: HostId) => number | null;
  /** How long a holder that is back may need to regain its leases. */
  readonly regainMs: number;
  readonly graceMs: () => number;
}

export class LeaseVoter implements Admission {
  readonly #options: LeaseVoterOptions;
  readonly #startedAtMs: number;
  readonly #grants = new Map<HostId, Grant>();
  readonly #endings = new Map<HostId, number>();
  /** For holders that have lost locks here: their numbers as text, so that no heartbeat has to format one. */
  readonly #numbers = new Map<HostId, VoterNumber>();
  readonly #restartUntilMs = new Map<HostId, number>();
  readonly #reliedOn = new Map<ObjectId, Lock>();
  readonly #firstNumber: VoterNumber;
  readonly #holds: Holds;

  constructor(options: LeaseVoterOptions) {
    this.#options = options;
    this.#startedAtMs = options.clock.now();
    this.#holds = new Holds(options.graceMs);
    this.#firstNumber = `${options.incarnation}.0`;
  }

  /** Records a heartbeat and returns the number to acknowledge it with. Returns null if the heartbeat is older
   * than one received before, or if it asks for a longer lease than `longestLeaseMs`: that must be durable first. */
  onHeartbeat(from: HostId, heartbeat: Heartbeat): VoterNumber | null {
    if (heartbeat.leaseDurationMs > this.#options.longestLeaseMs()) return null;
    const grant = this.#grants.get(from);
    if (
      grant?.store === heartbeat.store.id &&
      (heartbeat.incarnation < grant.incarnation ||
        (heartbeat.incarnation === grant.incarnation && heartbeat.sequence <= grant.sequence))
    ) {
      return null;
    }
    const untilMs = this.#options.clock.now() + heartbeat.leaseDurationMs;
    if (heartbeat.isForRestart === true) {
      this.#restartUntilMs.set(from, Math.max(untilMs, this.#restartUntilMs.get(from) ?? untilMs));
    }
    const lapsed = heartbeat.lapsed.length === 0 ? none : new Set(heartbeat.lapsed);
    const { incarnation, sequence, store } = heartbeat;
    if (grant === undefined) {
      const times = { untilMs, usualUntilMs: untilMs };
      this.#grants.set(from, { store: store.id, incarnation, sequence, ...times, lapsed });
    } else {
      grant.store = store.id;
      grant.incarnation = incarnation;
      grant.sequence = sequence;
      grant.untilMs = Math.max(grant.untilMs, untilMs);
      if (heartbeat.isForRestart !== true) grant.usualUntilMs = untilMs;
      grant.lapsed = lapsed;
    }
    return this.number(from);
  }

  /** The holder's keeper asks for time. No hold lasts longer than half a lease, so a host that dies is not waited for. */
  onHoldRequest(from: HostId, { locks, forMs }: HoldRequest): void {
    const now = this.#options.clock.now();
    const grant = this.#grants.get(from);
    const isNeeded =
      grant === undefined || grant.untilMs < now || locks.some(([vm]) => grant.lapsed.has(vm));
    const request = { locks, forMs: Math.min(forMs, this.#options.longestLeaseMs() / 2) };
    this.#holds.asked(from, request, isNeeded, now);
  }

  number(holder: HostId): VoterNumber {
    return this.#numbers.get(holder) ?? this.#firstNumber;
  }

  /** Notes that this voter confirms the lock to its holder, which relies on it from now on. */
  confirmed(record: NamespaceRecord): void {
    this.#reliedOn.set(record.id, record.lock);
  }

  /** Milliseconds for which the lock in `record` is still protected if `from` wants to take it; 0 for a free lock.
   * `isTransfer`: for a migration. */
  remainingMs(record: NamespaceRecord, from?: HostId, isTransfer = false): number {
    const heldMs = isTransfer ? 0 : this.#holds.remainingMs(record, this.#options.clock.now());
    return Math.max(heldMs, this.#leasedMs(record, from, isTransfer));
  }

  /** For the heartbeat, so that the status of each host can tell a silent daemon from a dead host. */
  awaitedDaemons(records: () => readonly NamespaceRecord[]): {
    awaitedDaemons?: HostId[];
    graces?: GraceReport[];
  } {
    const now = this.#options.clock.now();
    const awaitedDaemons = this.#holds.holders(now);
    if (awaitedDaemons.length === 0) return {};
    const unheld = records().filter((record) => this.#holds.remainingMs(record, now) === 0);
    const graces = awaitedDaemons.map((host) => {
      const leasedMs = (this.#grants.get(host)?.usualUntilMs ?? now) - now;
      const ofAccountMs = this.#holds.leftMs(host) + Math.max(0, leasedMs);
      const leftMs = Math.min(ofAccountMs, leasedMs + this.#options.graceMs());
      const except = unheld.flatMap(({ vm, lock }) => (lock.holder === host ? vm : []));
      return { host, leftMs: Math.max(0, Math.ceil(leftMs)), except };
    });
    return { awaitedDaemons, graces };
  }

  /** How long the holder's keeper can keep the lock protected at most; null if the keeper does not ask for that. */
  graceLeftMs(record: NamespaceRecord, from: HostId): number | null {
    const leftMs = this.#holds.graceLeftMs(record, this.#options.clock.now());
    return leftMs === null ? null : leftMs + Math.ceil(this.#leasedMs(record, from, false));
  }

  #leasedMs(record: NamespaceRecord, from: HostId | undefined, isTransfer: boolean): number {
    const holder = record.lock.holder;
    if (holder === null) return 0;
    const now = this.#options.clock.now();
    const grant = this.#grants.get(holder);
    if (grant?.lapsed.has(record.vm)) {
      if (isTransfer) return 0;
      // If this voter was cut off until a moment ago, the holder may have been cut off, too. Nobody has had the lock in
      // that time, and the holder's guest goes on as soon as it may. Taking the lock now would end it for nothing.
      const sinceMs = this.#majoritySince(record);
      return sinceMs === Number.POSITIVE_INFINITY
        ? 0
        : Math.max(0, sinceMs + this.#options.regainMs - now);
    }
    const relied = this.#reliedOn.get(record.id);
    const isReliedOn = relied?.holder === holder && relied.epoch === record.lock.epoch;
    const promised = isReliedOn && grant !== undefined ? grant.untilMs : now;
    const cautious =
      Math.max(this.#startedAtMs, this.#inTouchSince(record, from)) +
      this.#options.longestLeaseMs();
    if (cautious === Number.POSITIVE_INFINITY) {
      return Math.max(promised - now, this.#options.longestLeaseMs());
    }
    return Math.max(0, promised - now, cautious - now);
  }

  /** Whether a lease that this host asked for before a planned restart is still running. */
  expectsRestart(holder: HostId | null): boolean {
    return (
      holder !== null &&
      this.#options.clock.now() < (this.#restartUntilMs.get(holder) ?? Number.NEGATIVE_INFINITY)
    );
  }

  admit(current: ObjectRecord | null, next: ObjectRecord, proposer: HostId): number {
    const holder = endedHolder(current, next) ?? unseatedHolder(current, next, proposer);
    if (holder === null) return 0;
    const isByHolder = proposer === holder && isOwnStep(current as NamespaceRecord, next);
    if (!isByHolder) {
      const record = current as NamespaceRecord;
      const remaining = this.remainingMs(record, proposer, usesTicket(record, next));
      if (remaining > 0) return Math.ceil(remaining);
    }
    // From here on the holder's acknowledgements carry another number. So it cannot count this voter by a
    // confirmation that this decision has made untrue.
    this.#ended(next.id, holder);
    if (!isByHolder) this.#options.probe.reached({ at: 'lease.ended', object: next.id, holder });
    return 0;
  }

  /** Notes that a committed record replaces the accepted one without a vote of this host. */
  learned(current: ObjectRecord | null, next: ObjectRecord): void {
    const holder = endedHolder(current, next);
    if (holder !== null) this.#ended(next.id, holder);
  }

  /** Since when a majority of the voters has been in touch with this one, without a break. */
  #majoritySince(record: NamespaceRecord): number {
    const ofGroups = groupsOf(record).map((group) => {
      const since = group
        .map((voter) => this.#options.reachableSince(voter.host) ?? Number.POSITIVE_INFINITY)
        .sort((a, b) => a - b);
      return since[majority(since.length) - 1] ?? Number.POSITIVE_INFINITY;
    });
    return Math.max(...ofGroups);
  }

  /** Since when this voter has been in touch with a majority of the voters, or with `from`. Voters that do not reach
   * each other, or never for long, may never have been in touch with a majority for long enough. But `from` needs a
   * majority, too, to take a lock, so it is enough to be in touch with that host. */
  #inTouchSince(record: NamespaceRecord, from: HostId | undefined): number {
    const heardMs = from === undefined ? null : this.#options.reachableSince(from);
    return Math.min(this.#majoritySince(record), heardMs ?? Number.POSITIVE_INFINITY);
  }

  #ended(object: ObjectId, holder: HostId): void {
    this.#reliedOn.delete(object);
    const count = (this.#endings.get(holder) ?? 0) + 1;
    this.#endings.set(holder, count);
    this.#numbers.set(holder, `${this.#options.incarnation}.${count}`);
  }
}

/** The holder whose lock the step from `current` to `next` would take away. */
function endedHolder(current: ObjectRecord | null, next: ObjectRecord): HostId | null {
  if (current?.kind !== 'namespace' || current.lock.holder === null) return null;
  const kept =
    next.kind === 'namespace' &&
    next.lock.holder === current.lock.holder &&
    next.lock.epoch === current.lock.epoch;
  return kept ? null : current.lock.holder;
}

/** The holder of a lock whose voters another host would change. If the holder changes them itself, its lock and what it
 * was promised stay as they are. */
function unseatedHolder(
  current: ObjectRecord | null,
  next: ObjectRecord,
  proposer: HostId,
): HostId | null {
  if (current?.kind !== 'namespace' || current.lock.holder === proposer) return null;
  return sameVoting(current, next) ? null : current.lock.holder;
}

/**
 * Whether only the holder itself can have made this step: a release, another take, or a removal. If a holder proposes
 * any other end of its lock, it has found another host's takeover and is finishing it. It has not stopped its guest
 * for that.
 */
function isOwnStep(current: NamespaceRecord, next: ObjectRecord): boolean {
  if (next.kind !== 'namespace') return true;
  const { holder, epoch } = next.lock;
  return (holder === null || holder === current.lock.holder) && epoch >= current.lock.epoch;
}
