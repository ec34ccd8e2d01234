// Tracks how fresh the majority of each lease's voters is: the earliest deadline that a heartbeat in the freshest
// majority gives. This is kept apart from the leases, and dense, because nothing is done more often. A host with 156 VMs
// counts 940 votes per second, and 64 such hosts in one process count 60,000. (As objects and maps these took a third
// of all time, most of it waiting for memory.)
//
// A lease has a slot for each group of its voters, and each voter has a seat there; slot and seat together are one
// number, the place. The tally does not know whether a vote may count: the holder decides that.

import { majority } from '../../model/record.ts';

const nothing = Number.NEGATIVE_INFINITY;

export class Tally {
  /** Seats per slot. Two leases of three voters fit into one cache line. */
  #width = 4;
  #slots = 0;
  /** By place: latest deadline of a heartbeat that counts. The voter's promise from it still stands. */
  #counted = new Float64Array(0);
  /** By slot: earliest deadline in the freshest majority. */
  #oldest = new Float64Array(0);
  /** By slot: number of voters that make a majority. */
  #needed = new Uint16Array(0);
  readonly #free: number[] = [];

  /** Returns a slot in which nothing counts yet. Places that were computed earlier may become invalid: see `width`. */
  open(voters: number): number {
    if (voters > this.#width) this.#layOut(this.#oldest.length, 2 ** Math.ceil(Math.log2(voters)));
    const slot = this.#free.pop() ?? this.#slots++;
    if (slot >= this.#oldest.length) this.#layOut(Math.max(16, 2 * slot), this.#width);
    this.#needed[slot] = majority(voters);
    this.clear(slot);
    return slot;
  }

  /** Frees the slot, which may then be given out again. */
  close(slot: number): void {
    this.#free.push(slot);
  }

  /** Places stay valid for as long as this number stays the same. */
  get width(): number {
    return this.#width;
  }

  place(slot: number, seat: number): number {
    return slot * this.#width + seat;
  }

  slotOf(place: number): number {
    return Math.floor(place / this.#width);
  }

  /** Discards everything that counted so far. */
  clear(slot: number): void {
    this.#counted.fill(nothing, slot * this.#width, (slot + 1) * this.#width);
    this.#oldest[slot] = nothing;
  }

  /** Counts a heartbeat that gives this deadline. Returns whether that made the majority fresher. */
  count(place: number, deadlineMs: number): boolean {
    if (deadlineMs <= (this.#counted[place] as number)) return false;
    this.#counted[place] = deadlineMs;
    const slot = this.slotOf(place);
    const before = this.#oldest[slot] as number;
    if (deadlineMs <= before) return false; // a majority is fresher without it
    const after = this.#oldestOfMajority(slot);
    this.#oldest[slot] = after;
    return after > before;
  }

  /** The result for a slot; minus infinity if no majority counts. */
  oldest(slot: number): number {
    return this.#oldest[slot] as number;
  }

  #oldestOfMajority(slot: number): number {
    const counted = this.#counted;
    const needed = this.#needed[slot] as number;
    const first = slot * this.#width;
    const end = first + this.#width; // seats that nobody has never count
    let oldest = nothing;
    for (let one = first; one < end; one += 1) {
      const atMs = counted[one] as number;
      if (atMs <= oldest) continue;
      let notOlder = 0;
      for (let other = first; other < end; other += 1) {
        if ((counted[other] as number) >= atMs) notOlder += 1;
      }
      if (notOlder >= needed) oldest = atMs;
    }
    return oldest;
  }

  #layOut(slots: number, width: number): void {
    const counted = new Float64Array(slots * width).fill(nothing);
    for (let slot = 0; slot < this.#oldest.length; slot += 1) {
      const from = slot * this.#width;
      counted.set(this.#counted.subarray(from, from + this.#width), slot * width);
    }
    const oldest = new Float64Array(slots).fill(nothing);
    oldest.set(this.#oldest);
    const needed = new Uint16Array(slots);
    needed.set(this.#needed);
    this.#counted = counted;
    this.#oldest = oldest;
    this.#needed = needed;
    this.#width = width;
  }
}
