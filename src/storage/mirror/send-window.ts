// Flow control for the writes to one replica. The replica's host names a window in each acknowledgement: how much data
// may be unanswered. Further writes are held back here, so the backlog of a busy device stays with the guests that
// cause it, and does not fill the memory of the device's host. Small and large writes have a window each, so that a
// small one never waits here behind a stream.

import { limits } from '../../model/limits.ts';
import { isLarge, StreamWindow, sliceBytes } from '../block/stream-window.ts';

interface Lane<Write> {
  namedBytes: number;
  unansweredBytes: number;
  held: Write[];
}

const newLane = <Write>(): Lane<Write> => ({
  namedBytes: Number.POSITIVE_INFINITY,
  unansweredBytes: 0,
  held: [],
});

export class SendWindow<Write extends { readonly bytes: Uint8Array }> {
  readonly #transmit: (write: Write) => boolean;
  readonly #small = newLane<Write>();
  readonly #large = newLane<Write>();
  /** What the link needs while the window is narrow. */
  readonly #stream = new StreamWindow(8 * limits.regionBytes);

  /** `transmit` returns false if the write is not to be sent any more. Otherwise `answered` must be called for it. */
  constructor(transmit: (write: Write) => boolean) {
    this.#transmit = transmit;
  }

  /** The host wants large writes in slices, and as few at once as keep the link busy. */
  get isNarrow(): boolean {
    return this.#large.namedBytes <= sliceBytes();
  }

  /** A request without data is never held back. */
  send(write: Write): void {
    if (write.bytes.length === 0) return void this.#transmit(write);
    const lane = this.#laneOf(write);
    lane.held.push(write);
    this.#sendHeld(lane);
  }

  /** Call this before `answered`. `windowBytes` null: there is no limit. Any window admits one write, however large. */
  acknowledged(write: Write, windowBytes: number | null, tookMs: number): void {
    const lane = this.#laneOf(write);
    const isLimit = typeof windowBytes === 'number' && windowBytes > 0;
    lane.namedBytes = isLimit ? windowBytes : Number.POSITIVE_INFINITY;
    if (lane === this.#large && this.isNarrow)
      this.#stream.took(write.bytes.length, tookMs, lane.held.length > 0);
  }

  /** A write was acknowledged, has failed or has timed out. */
  answered(write: Write): void {
    const lane = this.#laneOf(write);
    lane.unansweredBytes -= write.bytes.length;
    this.#sendHeld(lane);
  }

  /** Forgets the writes that are held back. */
  clear(): void {
    this.#small.held = [];
    this.#large.held = [];
  }

  #laneOf({ bytes }: Write): Lane<Write> {
    return isLarge(bytes.length) ? this.#large : this.#small;
  }

  #sendHeld(lane: Lane<Write>): void {
    const most = lane === this.#large && this.isNarrow ? this.#stream.bytes : lane.namedBytes;
    while (lane.held.length > 0 && lane.unansweredBytes < most) {
      const write = lane.held.shift() as Write;
      if (this.#transmit(write)) lane.unansweredBytes += write.bytes.length;
    }
  }
}
