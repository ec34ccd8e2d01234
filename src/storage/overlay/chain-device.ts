// A disk as its clients see it: its own object with the overlays of its snapshots on top. Without overlays, requests go straight to
// that object. See docs/internals/protocols/overlays.md.

import { asHoldfastError } from '../../model/errors.ts';
import { allEnded } from '../../model/primitives/all-ended.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import type { BlockDevice, Done, ReadDone, ZeroOptions } from '../block/block-device.ts';
import { type Chain, emptyInChain, readChain } from './chain-reads.ts';
import { flushChain, writeChain, zeroChain } from './chain-writes.ts';
import { plainElement } from './element.ts';
import type { Overlay } from './overlay.ts';

const noBytes = new Uint8Array(0);

export class ChainDevice implements BlockDevice {
  readonly #base: BlockDevice;
  #chain: Chain;
  /** Null: the disk has no overlays, and so the size of its base. */
  #sizeBytes: number | null = null;
  /** The requests that wait for a switch, in their order. Null while they pass. */
  #held: (() => void)[] | null = null;
  readonly #inFlight = new InFlight();
  /** Counts the calls of `wait` and `switchTo`. Only the last one takes effect. */
  #turn = 0;
  /** Resolves when the elements below the top have no unflushed write. */
  #flushedBelow: Promise<void> | null = null;

  constructor(base: BlockDevice) {
    this.#base = base;
    this.#chain = { base, overlays: [] };
  }

  get sizeBytes(): number {
    return this.#sizeBytes ?? this.#base.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.#base.canUnmap;
  }

  get isFlat(): boolean {
    return this.#held === null && this.#chain.overlays.length === 0;
  }

  /** Holds all new requests until the next switch, because the disk has overlays that are not open. */
  wait(sizeBytes: number): void {
    this.#turn += 1;
    this.#sizeBytes = sizeBytes;
    this.#held ??= [];
  }

  /** Gives the disk these overlays, between two requests. Resolves when no request uses the former ones, and all that was written
   * below the new top is durable. `sizeBytes` counts only with overlays. */
  async switchTo(overlays: readonly Overlay[], sizeBytes: number): Promise<void> {
    this.wait(overlays.length === 0 ? this.#base.sizeBytes : sizeBytes);
    const turn = this.#turn;
    await new Promise<void>((resolve) => this.#inFlight.idle(resolve));
    if (turn !== this.#turn) return;
    const isSameTop = overlays.at(-1) === this.#chain.overlays.at(-1);
    this.#chain = { base: this.#base, overlays };
    if (overlays.length === 0) this.#sizeBytes = null;
    else if (!isSameTop) this.#flushBelow();
    const held = this.#held ?? [];
    // Requests that arrive while the held ones are passed on queue behind them.
    for (const request of held) request();
    this.#held = null;
    await this.#flushedBelow;
  }

  read(offset: number, length: number, done: ReadDone): void {
    this.#pass((chain) => {
      const ended: ReadDone = (error, bytes) => {
        this.#inFlight.ended();
        done(error, bytes);
      };
      if (chain === null) return this.#base.read(offset, length, ended);
      readChain(chain, { offset, length }).then(
        (bytes) => ended(null, bytes),
        (error: unknown) => ended(asHoldfastError(error), noBytes),
      );
    });
  }

  emptyBytes(offset: number, length: number, done: (bytes: number) => void): void {
    this.#pass((chain) => {
      const ended = (bytes: number): void => {
        this.#inFlight.ended();
        done(bytes);
      };
      if (chain === null) this.#base.emptyBytes(offset, length, ended);
      else emptyInChain(chain, { offset, length }).then(ended, () => ended(0));
    });
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    this.#pass((chain) => {
      if (chain === null) this.#base.write(offset, bytes, fua, this.#ending(done));
      else this.#answer(writeChain(chain, offset, bytes, fua), done);
    });
  }

  zero(offset: number, length: number, options: ZeroOptions, done: Done): void {
    this.#pass((chain) => {
      if (chain === null) this.#base.zero(offset, length, options, this.#ending(done));
      else this.#answer(zeroChain(chain, { offset, length }, options), done);
    });
  }

  /** The top overlay's locks keep overlapping changes in their order. */
  settled(then: () => void): void {
    this.#pass((chain) => {
      this.#inFlight.ended();
      if (chain === null) this.#base.settled(then);
      else then();
    });
  }

  flush(done: Done): void {
    this.#pass((chain) => {
      if (chain === null) return this.#base.flush(this.#ending(done));
      const [flushed, below] = [flushChain(chain), this.#flushedBelow];
      this.#answer(below === null ? flushed : allEnded([flushed, below]), done);
    });
  }

  /** A guest that has outlasted its daemon may have written to any element, and not flushed that. */
  #flushBelow(): void {
    const elements = [plainElement(this.#base), ...this.#chain.overlays.slice(0, -1)];
    const flushed = allEnded(elements.map((one) => one.flush())).then(() => {
      if (this.#flushedBelow === flushed) this.#flushedBelow = null;
    });
    this.#flushedBelow = flushed;
  }

  /** `request` gets null if there are no overlays, and must end what it has in flight. */
  #pass(request: (chain: Chain | null) => void): void {
    if (this.#held === null) this.#begin(request);
    else this.#held.push(() => this.#begin(request));
  }

  #begin(request: (chain: Chain | null) => void): void {
    this.#inFlight.began();
    request(this.#chain.overlays.length === 0 ? null : this.#chain);
  }

  #ending(done: Done): Done {
    return (error) => {
      this.#inFlight.ended();
      done(error);
    };
  }

  #answer(work: Promise<void>, done: Done): void {
    const ended = this.#ending(done);
    work.then(
      () => ended(null),
      (error: unknown) => ended(asHoldfastError(error)),
    );
  }
}
