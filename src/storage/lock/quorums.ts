// Counts the voters' acknowledgements for the leases of this host.
//
// A voter counts for a VM once it has confirmed, under its present number, that its own accepted record carries this
// host's lock. Its protection is bounded by the last heartbeat that it acknowledged. While an object's voters are being
// changed there are two groups of them, and the lease needs a majority of each.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import { groupsOf, majority, type Voting } from '../../model/record.ts';
import {
  type Ack,
  type CountedAck,
  type CountedSeats,
  type Lease,
  type Seat,
  type VoterState,
  votingKey,
} from './lease.ts';
import type { ConfirmAnswer, ConfirmRequest, VoterNumber } from './messages.ts';
import { Tally } from './tally.ts';

/** How the holder reaches the voters. */
export interface VoterLinks {
  /** Sends `lease.confirm`. The answer is null if the request failed. */
  readonly confirm: (
    voter: HostId,
    request: ConfirmRequest,
    done: (answer: ConfirmAnswer | null) => void,
  ) => void;
  /** Called when a voter did not confirm a lock. Finds out who holds the lock, and writes the record again if the voter
   * lacks it. */
  readonly reconfirm: (vm: VmId, epoch: Epoch) => void;
  /** Sends these hosts a heartbeat now instead of at the next interval. */
  readonly beatNow: (hosts: readonly HostId[]) => void;
}

/** A seat that a `lease.confirm` asks about, and the lease's `firstSequence` at that time. */
interface Question {
  readonly lease: Lease;
  readonly seat: Seat;
  readonly firstSequence: number;
}

export class LeaseQuorums {
  readonly #links: VoterLinks;
  readonly #leases: ReadonlyMap<VmId, Lease>;
  readonly #onFresher: (lease: Lease) => void;
  /** The leases by their slots in the tally. */
  readonly #bySlot: Lease[] = [];
  readonly #tally = new Tally();
  readonly #voters = new Map<HostId, VoterState>();

  /** `onFresher` is called when a majority of a lease's voters has acknowledged a newer heartbeat. */
  constructor(
    links: VoterLinks,
    leases: ReadonlyMap<VmId, Lease>,
    onFresher: (lease: Lease) => void,
  ) {
    this.#links = links;
    this.#leases = leases;
    this.#onFresher = onFresher;
  }

  /** Gives the lease these voters, none of which has confirmed yet. */
  seat(lease: Lease, voting: Voting): void {
    const seats: Seat[] = [];
    lease.voting = voting;
    lease.isSettled = false;
    lease.slots = groupsOf(voting).map((group) => {
      const hosts = [...new Set(group.map(({ host }) => host))];
      const slot = this.#tally.open(hosts.length);
      this.#bySlot[slot] = lease;
      for (const [index, host] of hosts.entries()) {
        const voter = this.#voterOf(host);
        seats.push({ voter, slot, index, confirmed: null });
        voter.leases.add(lease);
      }
      return slot;
    });
    lease.seats = seats;
    this.invalidate(lease);
    this.#links.beatNow(seats.map(({ voter }) => voter.host));
  }

  unseat(lease: Lease): void {
    this.invalidate(lease);
    for (const slot of lease.slots) this.#tally.close(slot);
    for (const { voter } of lease.seats) voter.leases.delete(lease);
  }

  isVoter(host: HostId): boolean {
    return (this.#voters.get(host)?.leases.size ?? 0) > 0;
  }

  /** Must be called with every change of what may count for the lease. */
  invalidate(lease: Lease): void {
    for (const { voter } of lease.seats) voter.counted = null;
  }

  /** Discards everything that was confirmed or acknowledged so far. */
  clear(lease: Lease): void {
    for (const slot of lease.slots) this.#tally.clear(slot);
    for (const seat of lease.seats) seat.confirmed = null;
    this.invalidate(lease);
  }

  /** The earliest deadline in the majority with the latest ones; with two groups, the earlier of their results. */
  deadlineMs(lease: Lease): number {
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const slot of lease.slots) oldestMs = Math.min(oldestMs, this.#tally.oldest(slot));
    return oldestMs;
  }

  acknowledged(from: HostId, ack: CountedAck): void {
    const { sequence, number } = ack;
    const voter = this.#voterOf(from);
    if (voter.ack !== null && sequence <= voter.ack.sequence) return;
    if (voter.ack?.number !== number) voter.counted = null;
    voter.ack = ack;
    // Listeners that are notified of a longer lease may end or begin others. Then the cache must be rebuilt.
    let counted: CountedSeats;
    do {
      counted = this.#countedSeats(voter, voter.ack);
      this.#countAll(voter, counted, ack.deadlineMs);
    } while (counted !== voter.counted);
    if (counted.hasUnconfirmed) this.#askToConfirm(voter, voter.ack);
  }

  #voterOf(host: HostId): VoterState {
    let voter = this.#voters.get(host);
    if (voter === undefined) {
      voter = { host, ack: null, leases: new Set(), isAsked: false, counted: null };
      this.#voters.set(host, voter);
    }
    return voter;
  }

  #countedSeats(voter: VoterState, ack: Ack): CountedSeats {
    const tally = this.#tally;
    const { counted } = voter;
    if (counted !== null && counted.width === tally.width) return counted;
    const places: number[] = [];
    let hasUnconfirmed = false;
    for (const lease of voter.leases) {
      for (const seat of lease.seats) {
        if (seat.voter !== voter) continue;
        if (counts(lease, seat, ack)) places.push(tally.place(seat.slot, seat.index));
        if (isUnconfirmed(lease, seat, ack)) hasUnconfirmed = true;
      }
    }
    voter.counted = { places, width: tally.width, hasUnconfirmed };
    return voter.counted;
  }

  /** Counts an acknowledgement for all of these seats. Stops if the cache becomes outdated on the way. */
  #countAll(voter: VoterState, counted: CountedSeats, deadlineMs: number): void {
    const tally = this.#tally;
    for (const place of counted.places) {
      if (!tally.count(place, deadlineMs)) continue;
      this.#onFresher(this.#bySlot[tally.slotOf(place)] as Lease);
      if (voter.counted !== counted) return;
    }
  }

  /** Asks a voter about all locks that it has not confirmed under its present number. */
  #askToConfirm(voter: VoterState, ack: Ack): void {
    if (voter.isAsked) return;
    const questions: Question[] = [];
    for (const lease of voter.leases) {
      const { firstSequence } = lease;
      if (ack.sequence < firstSequence) continue;
      for (const seat of lease.seats) {
        if (seat.voter === voter && isUnconfirmed(lease, seat, ack))
          questions.push({ lease, seat, firstSequence });
      }
    }
    if (questions.length === 0) return;
    voter.isAsked = true;
    const locks = [...new Set(questions.map(({ lease }) => lease))].map((lease) => ({
      object: lease.object,
      epoch: lease.epoch,
      voting: votingKey(lease.voting),
    }));
    this.#links.confirm(voter.host, { locks }, (answer) => {
      voter.isAsked = false;
      // Without an answer, the voter is asked again at its next acknowledgement.
      if (answer === null) return;
      this.#answered(questions, answer);
      // Locks that were taken meanwhile would wait for the next heartbeat.
      if (voter.ack !== null && voter.ack !== ack) this.#askToConfirm(voter, voter.ack);
    });
  }

  #answered(questions: readonly Question[], answer: ConfirmAnswer): void {
    const confirmed = new Set(answer.confirmed);
    const notYet = new Set(answer.notYet);
    for (const { lease, seat, firstSequence } of questions) {
      // If the lease lapsed or its voters changed after the question, the confirmation is outdated.
      const isCurrent =
        this.#leases.get(lease.vm) === lease &&
        lease.seats.includes(seat) &&
        lease.state !== 'lapsed' &&
        firstSequence === lease.firstSequence;
      if (!isCurrent) continue;
      this.invalidate(lease);
      if (confirmed.has(lease.object)) this.#confirmed(lease, seat, answer.number);
      else {
        seat.confirmed = null;
        // If the voter only has to make the lock durable, writing the record again would restart its wait for the disk.
        if (!notYet.has(lease.object)) this.#links.reconfirm(lease.vm, lease.epoch);
      }
    }
  }

  #confirmed(lease: Lease, seat: Seat, number: VoterNumber): void {
    seat.confirmed = number;
    const { ack } = seat.voter;
    if (ack === null || !counts(lease, seat, ack)) return;
    const place = this.#tally.place(seat.slot, seat.index);
    if (this.#tally.count(place, ack.deadlineMs)) this.#onFresher(lease);
  }
}

/** Whether a majority of each group has acknowledged a heartbeat that was sent less than `withinMs` ago. */
export function hasResponsiveQuorum(lease: Lease, nowMs: number, withinMs: number): boolean {
  return lease.slots.every((slot) => {
    const group = lease.seats.filter((seat) => seat.slot === slot);
    const fresh = group.filter(
      ({ voter: { ack } }) => ack !== null && nowMs - ack.sentAtMs < withinMs,
    );
    return fresh.length >= majority(group.length);
  });
}

/** The send time of the oldest heartbeat in the freshest majority of these acknowledgements, one per voter. Minus
 * infinity without a majority. */
export function oldestOfMajorityMs(lease: Lease, acks: ReadonlyMap<HostId, Ack>): number {
  const ofGroups = lease.slots.map((slot) => {
    const group = lease.seats.filter((seat) => seat.slot === slot);
    const sent = group.flatMap((seat) => {
      const ack = acks.get(seat.voter.host);
      return ack !== undefined && counts(lease, seat, ack) ? [ack.sentAtMs] : [];
    });
    return sent.sort((a, b) => b - a)[majority(group.length) - 1] ?? Number.NEGATIVE_INFINITY;
  });
  return Math.min(...ofGroups);
}

function counts(lease: Lease, seat: Seat, ack: Ack): boolean {
  return ack.sequence >= lease.firstSequence && seat.confirmed === ack.number;
}

function isUnconfirmed(lease: Lease, seat: Seat, ack: Ack): boolean {
  return lease.state !== 'lapsed' && seat.confirmed !== ack.number;
}
