// The deadline of one lease, in memory that threads share. The control thread writes it in the same step in which the
// lease changes, and a worker compares it with the clock for each request.

export const leaseCellBytes = 8;

export class LeaseCell {
  readonly #microseconds: BigInt64Array;

  /** Zeroed memory is a lease that is not valid. */
  constructor(memory: ArrayBufferLike) {
    this.#microseconds = new BigInt64Array(memory);
  }

  /** Null: the lease is not valid. */
  set(deadlineMs: number | null): void {
    Atomics.store(this.#microseconds, 0, BigInt(Math.floor((deadlineMs ?? 0) * 1000)));
  }

  /** The time is read after the deadline, so a thread that is descheduled in between errs on the safe side. */
  isValid(clock: { now(): number }): boolean {
    return Number(Atomics.load(this.#microseconds, 0)) > clock.now() * 1000;
  }
}
