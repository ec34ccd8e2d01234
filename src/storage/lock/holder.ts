// The holder's side of leases: until when each VM of this host may run.
//
// Each heartbeat gives a deadline: its *send* time, plus the lease that it asked for, minus the safety margin. A VM's
// deadline is the latest one that a majority of its voters has acknowledged (quorums.ts).
//
// When the deadline passes, the lease lapses. Once the guest is certainly paused, every heartbeat lists the VM as
// lapsed, which lets another host take over at once. To reacquire the lease, the VM leaves the list. Voters then count
// only with heartbeats that no longer list it, and only after they have confirmed the lock once more.
//
// A host that cannot serve a VM ends its lease itself, in the same way, and does not reacquire it, or not
// for a while.

import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import type { Voting } from '../../model/record.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { LeaseEvents } from '../api/locks.ts';
import { type Ack, type Lease, votingKey } from './lease.ts';
import type { HeartbeatAck } from './messages.ts';
import {
  hasResponsiveQuorum,
  LeaseQuorums,
  oldestOfMajorityMs,
  type VoterLinks,
} from './quorums.ts';

export interface LeaseHolderOptions
  extends VoterLinks,
    Pick<Environment, 'clock' | 'log' | 'probe'> {
  /** These two are as configured. A timing profile changes only what the heartbeats ask for. */
  readonly leaseDurationMs: number;
  readonly safetyMarginMs: number;
}

export class LeaseHolder {
  readonly #options: LeaseHolderOptions;
  readonly #clock: Clock;
  readonly #leases = new Map<VmId, Lease>();
  readonly #quorums: LeaseQuorums;
  readonly #disowned = new Set<VmId>();
  readonly #listeners: Partial<LeaseEvents>[] = [];
  readonly #deadlineListeners: ((vm: VmId) => void)[] = [];
  #lastSequence = 0;
  /** The latest deadline that a guard may have apart from those of the leases: see `guardedUntil`. */
  #guardedUntilMs = Number.NEGATIVE_INFINITY;
  /** One timer for all leases. It is set for the earliest deadline at that time, or earlier, and is not moved when a
   * heartbeat extends the deadlines. */
  #timer: Timer | null = null;
  #timerAtMs = Number.POSITIVE_INFINITY;

  constructor(options: LeaseHolderOptions) {
    this.#options = options;
    this.#clock = options.clock;
    this.#quorums = new LeaseQuorums(options, this.#leases, (lease) => this.#extend(lease));
  }

  /** Starts to acquire a lease for a lock that this host has taken. The record with the lock was committed, just now or
   * before a restart. */
  hold(vm: VmId, object: ObjectId, epoch: Epoch, voting: Voting): void {
    this.#end(vm);
    this.#disowned.delete(vm);
    const lease: Lease = {
      vm,
      object,
      epoch,
      voting,
      seats: [],
      slots: [],
      isSettled: false,
      state: 'acquiring',
      // The VM may have been listed until now, so only heartbeats from the next one on protect it.
      firstSequence: this.#lastSequence + 1,
      lapse: 0,
      isPaused: false,
      acquiringSinceMs: this.#clock.now(),
      retryAtMs: Number.NEGATIVE_INFINITY,
      withheldUntilMs: Number.NEGATIVE_INFINITY,
      isYielded: false,
      everValid: false,
      deadlineMs: Number.NEGATIVE_INFINITY,
    };
    this.#leases.set(vm, lease);
    this.#quorums.seat(lease, voting);
  }

  /** The object's voters have changed and its lock has not: the lease continues with these voters. */
  reseat(vm: VmId, voting: Voting): void {
    const lease = this.#leases.get(vm);
    if (lease === undefined || votingKey(lease.voting) === votingKey(voting)) return;
    this.#quorums.unseat(lease);
    this.#quorums.seat(lease, voting);
  }

  /** Whether a majority of each of these groups covers all deadlines that were given out. */
  isSettled(vm: VmId, voting: Voting): boolean {
    const lease = this.#leases.get(vm);
    if (lease?.state !== 'valid' || lease.deadlineMs < this.#guardedUntilMs) return false;
    return lease.isSettled && votingKey(lease.voting) === votingKey(voting);
  }

  /** Notes a deadline that a guard has from an earlier daemon, or gets for a planned restart. New voters have not
   * promised that much, so no change of voters is completed until the usual leases reach as far. */
  guardedUntil(deadlineMs: number): void {
    this.#guardedUntilMs = Math.max(this.#guardedUntilMs, deadlineMs);
  }

  /** The send time from which these acknowledgements protect the VM's lock; null if they are no majority of its voters,
   * or if its lease is not valid. */
  promisedAtMs(vm: VmId, acks: ReadonlyMap<HostId, Ack>): number | null {
    const lease = this.#leases.get(vm);
    if (lease === undefined || this.deadline(vm) === null) return null;
    const sentAtMs = oldestOfMajorityMs(lease, acks);
    return Number.isFinite(sentAtMs) ? sentAtMs : null;
  }

  /** Ends the lease as if it had lapsed and does not reacquire it for `forMs`, because this host cannot serve the
   * guest. The caller must repeat this until the guest is paused. */
  withhold(vm: VmId, forMs = Number.POSITIVE_INFINITY): void {
    const lease = this.#leases.get(vm);
    if (lease === undefined) return;
    lease.withheldUntilMs = Math.max(lease.withheldUntilMs, this.#clock.now() + forMs);
    lease.retryAtMs = Math.max(lease.retryAtMs, lease.withheldUntilMs);
    if (lease.state === 'lapsed' && lease.isPaused) return;
    this.#lapse(lease, 'its guest cannot be served on this host');
  }

  /** Lets a valid lease lapse without an event, for a guest that is paused already. False: there is no such lease. */
  yield(vm: VmId, epoch: Epoch): boolean {
    const lease = this.#leases.get(vm);
    if (lease?.epoch !== epoch || this.deadline(vm) === null) return false;
    lease.state = 'lapsed';
    lease.isPaused = true;
    lease.isYielded = true;
    this.#deadlineChanged(vm);
    lease.lapse += 1;
    this.#quorums.clear(lease);
    return true;
  }

  /** Undoes `yield`: the next heartbeat requests the lease again, as after any lapse. False: it was not yielded. */
  reclaim(vm: VmId, epoch: Epoch): boolean {
    const lease = this.#leases.get(vm);
    if (lease?.epoch !== epoch || !lease.isYielded) return false;
    lease.isYielded = false;
    return true;
  }

  /** Ends the lease without an event. The VM is listed as lapsed until `forget`. */
  drop(vm: VmId): void {
    this.#end(vm);
    this.#disowned.add(vm);
  }

  /** Lists a VM as lapsed that is not held here, because some record may name this host as its holder. */
  disown(vm: VmId): void {
    if (!this.#leases.has(vm)) this.#disowned.add(vm);
  }

  /** The VMs that are listed as lapsed although they are not held. */
  disowned(): Iterable<VmId> {
    return this.#disowned;
  }

  /** Stops listing the VM: no record names this host as its holder any more. */
  forget(vm: VmId): void {
    this.#disowned.delete(vm);
  }

  /** Whether the host votes on any lease of this one, valid or not. */
  isVoter(host: HostId): boolean {
    return this.#quorums.isVoter(host);
  }

  isHeld(vm: VmId): boolean {
    return this.#leases.has(vm);
  }

  /** The epoch at which the VM is held, with or without a valid lease; null if it is not held. */
  heldEpoch(vm: VmId): Epoch | null {
    return this.#leases.get(vm)?.epoch ?? null;
  }

  deadline(vm: VmId): number | null {
    const lease = this.#leases.get(vm);
    if (lease?.state !== 'valid') return null;
    // The clock decides, not the timer: it may be late on a busy host.
    return this.#clock.now() < lease.deadlineMs ? lease.deadlineMs : null;
  }

  /** Whether this host has let the lease lapse so that another host takes the lock. */
  isGivenUp(vm: VmId): boolean {
    const lease = this.#leases.get(vm);
    return lease !== undefined && (lease.isYielded || this.#clock.now() < lease.withheldUntilMs);
  }

  /** Another host holds the lock, or the lock is gone. This may be reported late, for a lock that was released since,
   * so a lease with another epoch stays. */
  lost(vm: VmId, epoch: Epoch): void {
    if (this.#leases.get(vm)?.epoch !== epoch) return;
    this.#end(vm);
    this.#options.log.debug(`lock of ${vm} is lost`, { vm });
    for (const listener of this.#listeners) listener.lost?.(vm);
  }

  /** The VM was removed. Ends everything that this host has of it, even if the VM was never held here. */
  removed(vm: VmId): void {
    this.#end(vm);
    this.#disowned.delete(vm);
    for (const listener of this.#listeners) listener.lost?.(vm);
  }

  /** The VMs that the heartbeat with this number lists as lapsed. Must be called once per heartbeat. */
  lapsedIn(sequence: number): VmId[] {
    this.#lastSequence = sequence;
    const { leaseDurationMs } = this.#options;
    const listed = [...this.#disowned];
    const now = this.#clock.now();
    for (const lease of this.#leases.values()) {
      if (
        lease.state === 'lapsed' &&
        !lease.isYielded &&
        now >= lease.retryAtMs &&
        hasResponsiveQuorum(lease, this.#clock.now(), leaseDurationMs / 2)
      ) {
        lease.state = 'acquiring';
        lease.firstSequence = sequence;
        lease.acquiringSinceMs = now;
        this.#quorums.invalidate(lease);
      } else if (lease.state === 'acquiring' && now - lease.acquiringSinceMs > leaseDurationMs) {
        this.#backOff(lease, now);
      }
      if (lease.state === 'lapsed' && lease.isPaused) listed.push(lease.vm);
    }
    return listed;
  }

  /** `runMs`: the lease that this heartbeat asked for, less its safety margin. */
  acknowledged(
    from: HostId,
    { sequence, number }: HeartbeatAck,
    sentAtMs: number,
    runMs = this.#options.leaseDurationMs - this.#options.safetyMarginMs,
  ): void {
    this.#quorums.acknowledged(from, { sequence, number, sentAtMs, deadlineMs: sentAtMs + runMs });
  }

  onLease(events: Partial<LeaseEvents>): void {
    this.#listeners.push(events);
  }

  /** Called whenever `deadline` changes other than by the passing of time, before anything else can follow from that. */
  onDeadline(listener: (vm: VmId) => void): void {
    this.#deadlineListeners.push(listener);
  }

  #deadlineChanged(vm: VmId): void {
    for (const listener of this.#deadlineListeners) listener(vm);
  }

  /** The lease could not be acquired. Maybe a voter accepted a rival's record that is not committed. As long as
   * heartbeats claim the lease, the other voters protect it from that record, and neither host can get the lock. So the
   * VM is listed for one lease duration, which is as long as the attempt took. */
  #backOff(lease: Lease, nowMs: number): void {
    lease.retryAtMs = nowMs + this.#options.leaseDurationMs;
    if (lease.isPaused) {
      lease.state = 'lapsed';
      this.#quorums.clear(lease);
    } else this.#lapse(lease, 'it could not be acquired in time');
  }

  /** Moves the deadline, after a majority of the lease's voters has acknowledged a newer heartbeat. */
  #extend(lease: Lease): void {
    if (lease.state === 'lapsed') return;
    const options = this.#options;
    const deadlineMs = this.#quorums.deadlineMs(lease);
    if (deadlineMs <= this.#clock.now()) return; // the timer decides about a lapse
    if (lease.state === 'valid' && deadlineMs <= lease.deadlineMs) {
      if (deadlineMs === lease.deadlineMs) lease.isSettled = true;
      return;
    }
    // The timer may be late. If the deadline has passed, the guard has paused the guest all the same.
    const wasValid = lease.state === 'valid' && this.#clock.now() < lease.deadlineMs;
    lease.state = 'valid';
    lease.isSettled = true;
    lease.deadlineMs = deadlineMs;
    this.#deadlineChanged(lease.vm);
    if (deadlineMs < this.#timerAtMs) this.#arm(deadlineMs);
    const { vm, epoch } = lease;
    if (wasValid || !lease.everValid) {
      lease.everValid = true;
      for (const listener of this.#listeners) listener.extended?.(vm, deadlineMs);
    } else {
      options.log.debug(`lease of ${vm} is valid again`, { vm, epoch });
      options.probe.reached({ at: 'lease.regained', vm, epoch });
      for (const listener of this.#listeners) listener.regained?.(vm, deadlineMs);
    }
  }

  #arm(atMs: number): void {
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    this.#timer = this.#clock.after(Math.max(0, atMs - this.#clock.now()), () => {
      this.#timer = null;
      this.#timerAtMs = Number.POSITIVE_INFINITY;
      this.#lapseExpired();
    });
  }

  #lapseExpired(): void {
    const now = this.#clock.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const lease of [...this.#leases.values()]) {
      if (this.#leases.get(lease.vm) !== lease || lease.state !== 'valid') continue;
      // The last half millisecond already counts as the end. Ending early is safe, and a timer may not be able to wait
      // for less.
      if (lease.deadlineMs - now > 0.5) nextMs = Math.min(nextMs, lease.deadlineMs);
      else this.#lapse(lease, 'no quorum of its voters responds');
    }
    if (nextMs < this.#timerAtMs) this.#arm(nextMs);
  }

  #lapse(lease: Lease, why: string): void {
    const { vm, epoch } = lease;
    this.#options.log.debug(`lease of ${vm} lapsed: ${why}`, { vm, epoch });
    lease.state = 'lapsed';
    lease.isPaused = false;
    lease.lapse += 1;
    this.#deadlineChanged(vm);
    this.#quorums.clear(lease);
    this.#options.probe.reached({ at: 'lease.lapsed', vm, epoch });
    const { lapse } = lease;
    const onPaused = () => {
      if (lease.lapse === lapse && lease.state !== 'valid') lease.isPaused = true;
    };
    for (const listener of this.#listeners) listener.lapsed?.(vm, onPaused);
  }

  #end(vm: VmId): void {
    const lease = this.#leases.get(vm);
    if (lease === undefined) return;
    this.#leases.delete(vm);
    this.#deadlineChanged(vm);
    this.#quorums.unseat(lease);
  }
}
