// The requests to one replica that no guest waits for: those of a resync, an audit and the conversion. None is resent.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { noPayload } from '../../peer/frame.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import { pause } from '../../ports/clock.ts';
import { entriesPerPage } from '../block/entries.ts';
import { GrainHashes } from '../block/grain-hashes.ts';
import {
  type ComponentState,
  decodePieces,
  decodeRanges,
  decodeWords,
  encodeRanges,
  type HashQuery,
  type MayBeRepair,
} from '../block/messages.ts';
import type { Range } from '../block/piece-map.ts';
import { type Survey, spanOf, unsurveyed } from '../block/range-lists.ts';
import type { ReplicaLink } from './operation-queue.ts';
import { isBlockError } from './replica-errors.ts';

/** For requests that read or write much. */
const longTimeoutMs = 60_000;

export class ReplicaUpkeep {
  private readonly link: ReplicaLink;
  private readonly isThick: boolean;
  /** The replica has answered for the content of a range. */
  private readonly onAnswered: () => void;

  constructor(link: ReplicaLink, isThick: boolean, onAnswered: () => void) {
    this.link = link;
    this.isThick = isThick;
    this.onAnswered = onAnswered;
  }

  /** Changes whenever the component is opened. */
  get token(): string {
    return this.link.token();
  }

  /** Asks for the hashes of a range. Always calls back, with null after any error, as `pieces` does. */
  hashes(
    query: HashQuery & MayBeRepair,
    accepted: GrainHashes | null,
    done: (hashes: GrainHashes | null) => void,
  ): void {
    if (!this.link.isReady()) return done(null);
    this.link.peer.request(
      this.link.component().host,
      'component.hash',
      { component: this.link.component().id, token: this.link.token(), ...query },
      accepted?.bytes ?? noPayload,
      this.link.timings.componentTimeoutMs,
      (error, _body, payload) => {
        if (error !== null) return done(null);
        const hashes = new GrainHashes(new Uint8Array(payload));
        releaseBuffer(payload);
        this.onAnswered();
        done(hashes.count === Math.ceil(query.length / query.grainBytes) ? hashes : null);
      },
    );
  }

  /** Asks which parts of the ranges are not empty. Always calls back, as `pieces` does. */
  survey(ranges: readonly Range[], done: (survey: Survey) => void): void {
    const { offset, length } = spanOf(ranges);
    const token = this.link.token();
    this.link.peer.request(
      this.link.component().host,
      'component.empty',
      { component: this.link.component().id, token, offset, length },
      encodeRanges(ranges),
      this.link.timings.componentTimeoutMs,
      (error, bytes, payload) => {
        if (error !== null) return done(unsurveyed);
        const used = decodeRanges(payload);
        releaseBuffer(payload);
        const isCurrent = this.link.isReady() && token === this.link.token();
        if (!isCurrent || used === null || !Number.isSafeInteger(bytes) || bytes <= 0)
          return done(unsurveyed);
        this.onAnswered();
        done({ end: offset + Math.min(bytes, length), used });
      },
    );
  }

  /** Asks which pieces of so many regions were written. Always calls back, with null after any error.
   * A real fault shows in the ordinary request that follows. */
  pieces(first: number, count: number, done: (masks: Uint16Array | null) => void): void {
    if (!this.link.isReady()) return done(null);
    this.link.peer.request(
      this.link.component().host,
      'component.pieces',
      { component: this.link.component().id, token: this.link.token(), first, count },
      noPayload,
      this.link.timings.componentTimeoutMs,
      (error, _body, payload) =>
        done(error === null && payload.length === 2 * count ? decodePieces(payload) : null),
    );
  }

  /** The digests of so many pages of the checksum table. Null after any error. */
  digests(first: number, count: number): Promise<Uint32Array | null> {
    return this.askForWords('component.digests', { first, count }, count);
  }

  /** The entries of one page. Null after any error. */
  entries(page: number): Promise<Uint32Array | null> {
    return this.askForWords('component.entries', { page }, entriesPerPage);
  }

  private askForWords(
    type: 'component.digests' | 'component.entries',
    query: { readonly first: number; readonly count: number } | { readonly page: number },
    count: number,
  ): Promise<Uint32Array | null> {
    const { clock, timings } = this.link;
    const { id, host } = this.link.component();
    const sentAtMs = clock.now();
    const body = { component: id, token: this.link.token(), ...query };
    return new Promise((resolve) => {
      if (!this.link.isReady()) return resolve(null);
      this.link.peer.request(
        host,
        type,
        body,
        noPayload,
        timings.componentTimeoutMs,
        (error, _, bytes) => {
          if (
            error !== null &&
            !isBlockError(error) &&
            !this.link.hasEnded() &&
            body.token === this.link.token()
          )
            this.link.onFault(error, sentAtMs);
          resolve(error === null && bytes.length === 4 * count ? decodeWords(bytes) : null);
        },
      );
    });
  }

  inspect(): Promise<ComponentState> {
    const { id, host } = this.link.component();
    return this.link.peer.ask(host, 'component.inspect', { component: id }, longTimeoutMs);
  }

  /** Gives the component format 2, and waits until it is open again. Resolves to the error, if any. */
  async convert(): Promise<HoldfastError | null> {
    const { id, host } = this.link.component();
    const { clock, timings } = this.link;
    const body = {
      component: id,
      token: this.link.token(),
      ...(this.isThick && { thick: true as const }),
    };
    const error = await this.link.peer
      .ask(host, 'component.convert', body, longTimeoutMs)
      .then(() => null, asHoldfastError);
    // An idle disk would not notice that its token has ended.
    if (
      !this.link.hasEnded() &&
      this.link.isReady() &&
      body.token === this.link.token() &&
      error?.code !== 'disk-full'
    )
      this.link.onFault(new HoldfastError('fenced', `component ${id} was converted`), clock.now());
    const untilMs = clock.now() + timings.componentTimeoutMs;
    while (!this.link.hasEnded() && !this.link.isReady() && clock.now() < untilMs)
      await pause(clock, 10);
    return error;
  }
}
