// The holder's side of leases: until when each VM of this host may run.
//
// A voter counts for a VM once it has confirmed, under its present number, that its own accepted record carries this
// host's lock. Its protection is bounded by the last heartbeat that it acknowledged. So the VM's deadline is the *send*
// time of the oldest heartbeat in the freshest majority, plus the lease, minus the safety margin.
//
// While an object's voters are being changed there are two groups of them. The earlier one of their deadlines counts.
//
// When the deadline passes, the VM lapses. Once its guest certainly stands still, every heartbeat lists the VM as
// lapsed, which lets another host take over at once. To come back, the VM leaves the list. Voters then count only with
// heartbeats that no longer list it, and only after they have confirmed once more.
//
// A host that can not serve a VM ends its lease itself, in the same way, and does not seek it again.

import type { Epoch, HostId, ObjectId, VmId } from '../../model/ids.ts';
import { groupsOf, majority, type Voting } from '../../model/record.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Probe } from '../../ports/probe.ts';
import type { LeaseEvents } from '../api/storage.ts';
import type { ConfirmAnswer, ConfirmRequest, HeartbeatAck, VoterNumber } from './messages.ts';
import { Tally } from './tally.ts';

/** The part of one voter in one lease. */
interface Seat {
  readonly voter: Voter;
  /** `slot`: the tally's slot of the voter's group. `index`: the voter's place in it. */
  readonly slot: number;
  readonly index: number;
  /** Number under which the voter confirmed the lock; null if it has not, or if its confirmation is outdated. */
  confirmed: VoterNumber | null;
}

interface Held {
  readonly vm: VmId;
  readonly object: ObjectId;
  readonly epoch: Epoch;
  /** The voters that are asked for this lease, in one group or two. */
  voting: Voting;
  seats: readonly Seat[];
  /** The tally's slots for this lease, one for each group. */
  slots: readonly number[];
  /** Whether these groups cover the present deadline, and so all earlier ones. */
  isSettled: boolean;
  /** `seeking`: the lease is not valid, but voters are asked for it; the VM is not listed. `lapsed`: the VM is listed
   * if its guest is known to stand still. If not, the others wait for the lease to run out, safety margin included. */
  state: 'seeking' | 'valid' | 'lapsed';
  /** Number of the last lapse. The news that the guest stands still counts only for the lapse that it belongs to. */
  lapse: number;
  standsStill: boolean;
  /** The first heartbeat that does not list the VM. Older ones protect nothing. */
  firstSequence: number;
  seekingSinceMs: number;
  /** The lease is not sought again before this time: it has just been sought in vain, and other hosts get the time of
   * one lease to take over. Infinity if it must never be sought again. */
  seekAgainAtMs: number;
  everValid: boolean;
  deadlineMs: number;
}

/** A host, possibly this one, as a voter for locks of this host. */
interface Voter {
  readonly host: HostId;
  /** The newest acknowledgement of the voter. */
  ack: Acknowledged | null;
  readonly leases: Set<Held>;
  isAsked: boolean;
  /** The leases for which this voter counts. As long as nothing but its acknowledgements changes, these are counted by
   * this list alone, without looking at the leases. Null if the list must be made again. */
  standing: Standing | null;
}

interface Standing {
  /** Places in the tally. */
  readonly places: readonly number[];
  readonly width: number;
  /** Whether the voter still has to be asked to confirm some lock. */
  readonly hasOpen: boolean;
}

interface Acknowledged {
  readonly sequence: number;
  readonly sentAtMs: number;
  readonly number: VoterNumber;
}

export interface LeaseHolder {
  /** Starts to seek a lease for a lock that this host has taken. The record with the lock was committed, just now or
   * before a restart. */
  hold(vm: VmId, object: ObjectId, epoch: Epoch, voting: Voting): void;
  /** The object's voters have changed and its lock has not: the lease goes on with these voters. */
  reseat(vm: VmId, voting: Voting): void;
  /** Whether a majority of each of these groups covers all deadlines that were given out. */
  isSettled(vm: VmId, voting: Voting): boolean;
  /** Ends the lease as if it had lapsed and does not seek it again, because this host can not serve the guest. The
   * caller must repeat this until the guest stands still. */
  withhold(vm: VmId): void;
  /** Ends the lease without an event. The VM is listed as lapsed until `forget`. */
  drop(vm: VmId): void;
  /** Lists a VM as lapsed that is not held here, because some record may name this host as its holder. */
  disown(vm: VmId): void;
  /** The VMs that are listed as lapsed although they are not held. */
  disowned(): Iterable<VmId>;
  /** Stops listing the VM: no record names this host as its holder any more. */
  forget(vm: VmId): void;
  isHeld(vm: VmId): boolean;
  /** The epoch at which the VM is held, with or without a valid lease; null if it is not held. */
  heldEpoch(vm: VmId): Epoch | null;
  deadline(vm: VmId): number | null;
  /** Another host has the lock, or the lock is gone. Such news may be late and concern a lock that was given back, so a
   * lease with another epoch stays. */
  lost(vm: VmId, epoch: Epoch): void;
  /** The VM was removed. Ends everything that this host has of it, even if the VM was never held here. */
  removed(vm: VmId): void;
  /** The VMs that the heartbeat with this number lists as lapsed. Must be called once per heartbeat. */
  lapsedIn(sequence: number): VmId[];
  acknowledged(from: HostId, ack: HeartbeatAck, sentAtMs: number): void;
  onLease(events: LeaseEvents): void;
}

export function createLeaseHolder(options: {
  readonly clock: Clock;
  readonly log: Log;
  readonly probe: Probe;
  readonly leaseDurationMs: number;
  readonly safetyMarginMs: number;
  readonly confirm: (
    voter: HostId,
    request: ConfirmRequest,
    done: (answer: ConfirmAnswer | null) => void,
  ) => void;
  /** Called when a voter did not confirm a lock. Finds out who holds the lock, and writes the record again if the voter
   * lacks it. */
  readonly reconfirm: (vm: VmId, epoch: Epoch) => void;
  /** Sends these hosts a heartbeat now instead of at the next beat. */
  readonly beatNow: (hosts: readonly HostId[]) => void;
}): LeaseHolder {
  const { clock, log, probe } = options;
  const held = new Map<VmId, Held>();
  /** The leases by their slots in the tally. */
  const bySlot: Held[] = [];
  const tally = new Tally();
  const voters = new Map<HostId, Voter>();
  const disowned = new Set<VmId>();
  const listeners: LeaseEvents[] = [];
  let lastSequence = 0;
  /** One timer for all leases. It is set for the earliest deadline at that time, or earlier, and is not moved when a
   * heartbeat extends the deadlines. */
  let timer: Timer | null = null;
  let timerAtMs = Number.POSITIVE_INFINITY;

  function announce(event: (listener: LeaseEvents) => void): void {
    for (const listener of listeners) event(listener);
  }

  function voterOf(host: HostId): Voter {
    let voter = voters.get(host);
    if (voter === undefined) {
      voter = { host, ack: null, leases: new Set(), isAsked: false, standing: null };
      voters.set(host, voter);
    }
    return voter;
  }

  /** Must be called with every change of what may count for the lease. */
  function unsettle(lease: Held): void {
    for (const { voter } of lease.seats) voter.standing = null;
  }

  /** Discards everything that was confirmed or acknowledged so far. */
  function clear(lease: Held): void {
    for (const slot of lease.slots) tally.clear(slot);
    for (const seat of lease.seats) seat.confirmed = null;
    unsettle(lease);
  }

  function counts(lease: Held, seat: Seat, ack: Acknowledged): boolean {
    return ack.sequence >= lease.firstSequence && seat.confirmed === ack.number;
  }

  function isOpen(lease: Held, seat: Seat, ack: Acknowledged): boolean {
    return lease.state !== 'lapsed' && seat.confirmed !== ack.number;
  }

  function standingOf(voter: Voter, ack: Acknowledged): Standing {
    const { standing } = voter;
    if (standing !== null && standing.width === tally.width) return standing;
    const places: number[] = [];
    let hasOpen = false;
    for (const lease of voter.leases) {
      for (const seat of lease.seats) {
        if (seat.voter !== voter) continue;
        if (counts(lease, seat, ack)) places.push(tally.place(seat.slot, seat.index));
        if (isOpen(lease, seat, ack)) hasOpen = true;
      }
    }
    voter.standing = { places, width: tally.width, hasOpen };
    return voter.standing;
  }

  /** Counts an acknowledgement for all leases of the standing. Stops if the standing becomes outdated on the way. */
  function countAll(voter: Voter, standing: Standing, sentAtMs: number): void {
    for (const place of standing.places) {
      if (!tally.count(place, sentAtMs)) continue;
      extend(bySlot[tally.slotOf(place)] as Held);
      if (voter.standing !== standing) return;
    }
  }

  /** Moves the deadline, after the majority of the lease's voters has become fresher. */
  function extend(lease: Held): void {
    if (lease.state === 'lapsed') return;
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const slot of lease.slots) oldestMs = Math.min(oldestMs, tally.oldest(slot));
    const deadlineMs = oldestMs + options.leaseDurationMs - options.safetyMarginMs;
    if (deadlineMs <= clock.now()) return; // the timer decides about a lapse
    if (lease.state === 'valid' && deadlineMs <= lease.deadlineMs) {
      if (deadlineMs === lease.deadlineMs) lease.isSettled = true;
      return;
    }
    // The timer may be late. If the deadline has passed, the guest has been stopped all the same.
    const wasValid = lease.state === 'valid' && clock.now() < lease.deadlineMs;
    lease.state = 'valid';
    lease.isSettled = true;
    lease.deadlineMs = deadlineMs;
    if (deadlineMs < timerAtMs) arm(deadlineMs);
    if (wasValid || !lease.everValid) {
      lease.everValid = true;
      for (const listener of listeners) listener.extended(lease.vm, deadlineMs);
    } else {
      log.debug(`lease of ${lease.vm} is valid again`, { vm: lease.vm, epoch: lease.epoch });
      probe.reached({ at: 'lease.regained', vm: lease.vm, epoch: lease.epoch });
      announce((listener) => listener.regained(lease.vm, deadlineMs));
    }
  }

  function arm(atMs: number): void {
    timer?.cancel();
    timerAtMs = atMs;
    timer = clock.after(Math.max(0, atMs - clock.now()), () => {
      timer = null;
      timerAtMs = Number.POSITIVE_INFINITY;
      lapseDue();
    });
  }

  function lapseDue(): void {
    const now = clock.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const lease of [...held.values()]) {
      if (held.get(lease.vm) !== lease || lease.state !== 'valid') continue;
      // The last half millisecond already counts as the end. Ending early is safe, and a timer may not be able to wait
      // for less.
      if (lease.deadlineMs - now > 0.5) nextMs = Math.min(nextMs, lease.deadlineMs);
      else lapse(lease, 'no majority of its voters answers');
    }
    if (nextMs < timerAtMs) arm(nextMs);
  }

  function lapse(lease: Held, why: string): void {
    log.debug(`lease of ${lease.vm} lapsed: ${why}`, {
      vm: lease.vm,
      epoch: lease.epoch,
    });
    lease.state = 'lapsed';
    lease.standsStill = false;
    lease.lapse += 1;
    clear(lease);
    probe.reached({ at: 'lease.lapsed', vm: lease.vm, epoch: lease.epoch });
    const { lapse: thisLapse } = lease;
    const stoodStill = () => {
      if (lease.lapse === thisLapse && lease.state !== 'valid') lease.standsStill = true;
    };
    announce((listener) => listener.lapsed(lease.vm, stoodStill));
  }

  /** Asks a voter about all locks that it has not confirmed under its present number. */
  function askFor(voter: Voter, ack: Acknowledged): void {
    if (voter.isAsked) return;
    const open: { readonly lease: Held; readonly seat: Seat; readonly firstSequence: number }[] =
      [];
    for (const lease of voter.leases) {
      const { firstSequence } = lease;
      if (ack.sequence < firstSequence) continue;
      for (const seat of lease.seats) {
        if (seat.voter === voter && isOpen(lease, seat, ack))
          open.push({ lease, seat, firstSequence });
      }
    }
    if (open.length === 0) return;
    voter.isAsked = true;
    const locks = [...new Set(open.map(({ lease }) => lease))].map((lease) => ({
      object: lease.object,
      epoch: lease.epoch,
      voting: votingKey(lease.voting),
    }));
    options.confirm(voter.host, { locks }, (answer) => {
      voter.isAsked = false;
      if (answer === null) return; // asked again at the next acknowledgement
      const confirmed = new Set(answer.confirmed);
      const notYet = new Set(answer.notYet);
      for (const { lease, seat, firstSequence } of open) {
        // If the lease lapsed or its voters changed after the question, the confirmation is outdated.
        const isCurrent =
          held.get(lease.vm) === lease &&
          lease.seats.includes(seat) &&
          lease.state !== 'lapsed' &&
          firstSequence === lease.firstSequence;
        if (!isCurrent) continue;
        unsettle(lease);
        if (confirmed.has(lease.object)) confirmedBy(lease, seat, answer.number);
        else {
          seat.confirmed = null;
          // If the voter only has to make the lock durable, writing the record again would restart its wait for the
          // disk.
          if (!notYet.has(lease.object)) options.reconfirm(lease.vm, lease.epoch);
        }
      }
    });
  }

  function confirmedBy(lease: Held, seat: Seat, number: VoterNumber): void {
    seat.confirmed = number;
    const { ack } = seat.voter;
    if (ack === null || !counts(lease, seat, ack)) return;
    if (tally.count(tally.place(seat.slot, seat.index), ack.sentAtMs)) extend(lease);
  }

  function answering(lease: Held): boolean {
    const now = clock.now();
    return lease.slots.every((slot) => {
      const group = lease.seats.filter((seat) => seat.slot === slot);
      const fresh = group.filter(
        ({ voter: { ack } }) => ack !== null && now - ack.sentAtMs < options.leaseDurationMs / 2,
      );
      return fresh.length >= majority(group.length);
    });
  }

  /** Gives the lease these voters, none of which has confirmed yet. */
  function seatAll(lease: Held, voting: Voting): void {
    const seats: Seat[] = [];
    lease.voting = voting;
    lease.isSettled = false;
    lease.slots = groupsOf(voting).map((group) => {
      const hosts = [...new Set(group.map(({ host }) => host))];
      const slot = tally.open(hosts.length);
      bySlot[slot] = lease;
      for (const [index, host] of hosts.entries()) {
        const voter = voterOf(host);
        seats.push({ voter, slot, index, confirmed: null });
        voter.leases.add(lease);
      }
      return slot;
    });
    lease.seats = seats;
    unsettle(lease);
    options.beatNow(seats.map(({ voter }) => voter.host));
  }

  function unseatAll(lease: Held): void {
    unsettle(lease);
    for (const slot of lease.slots) tally.close(slot);
    for (const { voter } of lease.seats) voter.leases.delete(lease);
  }

  function end(vm: VmId): Held | undefined {
    const lease = held.get(vm);
    if (lease === undefined) return undefined;
    held.delete(vm);
    unseatAll(lease);
    return lease;
  }

  return {
    hold(vm, object, epoch, voting) {
      end(vm);
      disowned.delete(vm);
      const lease: Held = {
        vm,
        object,
        epoch,
        voting,
        seats: [],
        slots: [],
        isSettled: false,
        state: 'seeking',
        // The VM may have been listed until now, so only heartbeats from the next one on protect it.
        firstSequence: lastSequence + 1,
        lapse: 0,
        standsStill: false,
        seekingSinceMs: clock.now(),
        seekAgainAtMs: Number.NEGATIVE_INFINITY,
        everValid: false,
        deadlineMs: Number.NEGATIVE_INFINITY,
      };
      held.set(vm, lease);
      seatAll(lease, voting);
    },
    reseat(vm, voting) {
      const lease = held.get(vm);
      if (lease === undefined || votingKey(lease.voting) === votingKey(voting)) return;
      unseatAll(lease);
      seatAll(lease, voting);
    },
    isSettled(vm, voting) {
      const lease = held.get(vm);
      return (
        lease?.state === 'valid' && lease.isSettled && votingKey(lease.voting) === votingKey(voting)
      );
    },
    withhold(vm) {
      const lease = held.get(vm);
      if (lease === undefined) return;
      lease.seekAgainAtMs = Number.POSITIVE_INFINITY;
      if (lease.state === 'lapsed' && lease.standsStill) return;
      lapse(lease, 'its guest can not be served here');
    },
    drop(vm) {
      end(vm);
      disowned.add(vm);
    },
    disown(vm) {
      if (!held.has(vm)) disowned.add(vm);
    },
    disowned: () => disowned,
    forget: (vm) => void disowned.delete(vm),
    isHeld: (vm) => held.has(vm),
    heldEpoch: (vm) => held.get(vm)?.epoch ?? null,
    deadline(vm) {
      const lease = held.get(vm);
      if (lease?.state !== 'valid') return null;
      // The clock decides, not the timer: it may be late on a busy host.
      return clock.now() < lease.deadlineMs ? lease.deadlineMs : null;
    },
    lost(vm, epoch) {
      if (held.get(vm)?.epoch !== epoch) return;
      end(vm);
      log.debug(`lock of ${vm} is lost`, { vm });
      announce((listener) => listener.lost(vm));
    },
    removed(vm) {
      end(vm);
      disowned.delete(vm);
      announce((listener) => listener.lost(vm));
    },
    lapsedIn(sequence) {
      lastSequence = sequence;
      const listed = [...disowned];
      const now = clock.now();
      for (const lease of held.values()) {
        if (lease.state === 'lapsed' && now >= lease.seekAgainAtMs && answering(lease)) {
          lease.state = 'seeking';
          lease.firstSequence = sequence;
          lease.seekingSinceMs = now;
          unsettle(lease);
        } else if (
          lease.state === 'seeking' &&
          now - lease.seekingSinceMs > options.leaseDurationMs
        ) {
          // The lease was sought in vain. Maybe a voter took a rival's record that is not committed. As long as the
          // others hear that the lease is sought, they protect it from that record, and neither of the two can be had.
          // So list the VM for the time of one lease, which is as long as it was sought.
          lease.seekAgainAtMs = now + options.leaseDurationMs;
          if (lease.standsStill) {
            lease.state = 'lapsed';
            clear(lease);
          } else lapse(lease, 'it was sought in vain');
        }
        if (lease.state === 'lapsed' && lease.standsStill) listed.push(lease.vm);
      }
      return listed;
    },
    acknowledged(from, { sequence, number }, sentAtMs) {
      const voter = voterOf(from);
      if (voter.ack !== null && sequence <= voter.ack.sequence) return;
      if (voter.ack?.number !== number) voter.standing = null;
      voter.ack = { sequence, sentAtMs, number };
      // Listeners that are told of a longer lease may end or begin others. Then the standing is outdated and must be
      // made again.
      let standing: Standing;
      do {
        standing = standingOf(voter, voter.ack);
        countAll(voter, standing, sentAtMs);
      } while (standing !== voter.standing);
      if (standing.hasOpen) askFor(voter, voter.ack);
    },
    onLease: (events) => void listeners.push(events),
  };
}

/** A text that is equal for equal groups of voters. A voter is named by its host and joining number. */
export function votingKey(voting: Voting): string {
  return groupsOf(voting)
    .map((group) => group.map(({ host, joined }) => `${host}.${joined}`).join(' '))
    .join(' | ');
}
