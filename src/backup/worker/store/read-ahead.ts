// Read-ahead for a remote store. The reader says which blobs it will read, in order. Neighbours in a pack are joined into
// one ranged read, a span, and the next few spans are always in flight.

import type { Store } from './store.ts';

/** Reading this much in vain is cheaper than another request. */
const maxGapBytes = 128 * 1024;
const maxSpanBytes = 4 * 2 ** 20;
/** A span serves reads that are at most this far apart in the order, so that it is soon released. */
const maxSpanReads = 128;
const maxSpansAhead = 16;
const maxBytesAhead = 20 * 2 ** 20;

export interface Place {
  readonly pack: string;
  readonly offset: number;
  readonly length: number;
}

interface Span {
  readonly pack: string;
  readonly start: number;
  end: number;
  /** The positions of its first and last read in the order. */
  readonly first: number;
  last: number;
  readonly places: Place[];
  scratch?: Buffer;
  data?: Promise<Buffer>;
}

export class ReadAhead {
  readonly #store: Pick<Store, 'isRemote' | 'read'>;
  readonly #expected = new Map<Place, { readonly span: Span; readonly position: number }>();
  /** In the order of their first reads. */
  readonly #spans = new Set<Span>();
  /** Large buffers are reused, because collecting them would take a third of a restore's CPU time. */
  readonly #spare: Buffer[] = [];
  #count = 0;

  constructor(store: Pick<Store, 'isRemote' | 'read'>) {
    this.#store = store;
  }

  /** Reads may be left out. Those out of order, or not expected, cost a request each. */
  expect(places: readonly Place[]): void {
    if (!this.#store.isRemote) return;
    const newest = new Map<string, Span>();
    for (const place of places) {
      const { pack, offset, length } = place;
      const position = this.#count++;
      let span = newest.get(pack);
      if (span === undefined || !canJoin(span, place, position)) {
        span = { pack, start: offset, end: offset, first: position, last: position, places: [] };
        newest.set(pack, span);
        this.#spans.add(span);
      }
      span.end = Math.max(span.end, offset + length);
      span.last = position;
      span.places.push(place);
      this.#expected.set(place, { span, position });
    }
  }

  /** The result is shorter where the pack ends, and is valid until the next call. */
  async read(place: Place): Promise<Buffer> {
    const { pack, offset, length } = place;
    const expected = this.#expected.get(place);
    if (expected === undefined) return this.#store.read(`packs/${pack}`, offset, length);
    const { span, position } = expected;
    const data = this.#start(span);
    this.#advance(position);
    return (await data).subarray(offset - span.start, offset - span.start + length);
  }

  #advance(position: number): void {
    let [spans, bytes] = [0, 0];
    for (const span of this.#spans) {
      if (span.last < position) {
        this.#spans.delete(span);
        for (const place of span.places) this.#expected.delete(place);
        const { data, scratch } = span;
        if (scratch) data?.then(() => this.#spare.push(scratch)).catch(() => undefined);
      } else if (span.first > position) {
        bytes += needsScratch(span) ? maxSpanBytes : span.end - span.start;
        if (++spans > maxSpansAhead || bytes > maxBytesAhead) return;
        void this.#start(span);
      }
    }
  }

  #start(span: Span): Promise<Buffer> {
    if (span.data === undefined) {
      const bytes = span.end - span.start;
      if (needsScratch(span)) span.scratch = this.#spare.pop() ?? Buffer.allocUnsafe(maxSpanBytes);
      span.data = this.#store.read(`packs/${span.pack}`, span.start, bytes, span.scratch);
      span.data.catch(() => undefined); // `read` reports it
    }
    return span.data;
  }
}

const needsScratch = ({ start, end }: Span): boolean => end - start > maxSpanBytes / 4;

function canJoin(span: Span, { offset, length }: Place, position: number): boolean {
  return (
    offset >= span.start &&
    offset <= span.end + maxGapBytes &&
    offset + length - span.start <= maxSpanBytes &&
    position - span.first < maxSpanReads
  );
}
