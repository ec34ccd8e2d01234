// Streams without a network: the test is the peer, and decides when it is slow to read.

import type { Listener, Stream, StreamEvents, Streams } from '../../../src/ports/streams.ts';

export class FakeStream implements Stream {
  readonly #written: Uint8Array[] = [];
  events: StreamEvents | null = null;
  writes = 0;
  ended = false;
  destroyed = false;
  slow = false;
  /** Bytes that a slow peer has taken. */
  takenBytes = 0;
  paused = false;
  /** The memory into which the last bytes were received. */
  lastSpace: Uint8Array | null = null;
  #space: Uint8Array | undefined;

  /** What has been written so far, in one piece. */
  get output(): Buffer {
    return Buffer.concat(this.#written);
  }

  get outputBytes(): number {
    return this.#written.reduce((sum, chunk) => sum + chunk.length, 0);
  }

  get unsentBytes(): number {
    return this.slow ? this.outputBytes - this.takenBytes : 0;
  }

  get open(): boolean {
    return !this.ended && !this.destroyed;
  }

  write(chunks: readonly Uint8Array[]): boolean {
    if (!this.open) throw new Error('write after the end');
    this.writes += 1;
    this.#written.push(...chunks);
    return !this.slow;
  }

  end(): void {
    if (this.ended) throw new Error('ended twice');
    this.ended = true;
  }

  destroy(): void {
    this.destroyed = true;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
  }

  handle(events: StreamEvents): void {
    this.events = events;
    this.#space = events.space?.();
  }

  /** The peer sends something; as on a real stream nothing comes in after `destroy`. */
  feed(...chunks: Uint8Array[]): this {
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length && !this.destroyed;) {
        const space = this.#space ?? new Uint8Array(chunk.length);
        const part = chunk.subarray(at, at + space.length);
        at += part.length;
        space.set(part);
        this.lastSpace = space;
        this.events?.data(space.subarray(0, part.length));
        this.#space = this.events?.space?.();
      }
    }
    return this;
  }

  drain(): void {
    this.slow = false;
    this.events?.drained();
  }

  /** The peer is gone. */
  hangUp(): void {
    this.destroyed = true;
    this.events?.closed();
  }
}

export class FakeStreams implements Streams {
  listening = false;
  #accept: ((stream: Stream) => void) | null = null;

  listen(_path: string, onStream: (stream: Stream) => void): Promise<Listener> {
    this.listening = true;
    this.#accept = onStream;
    const close = () => {
      this.listening = false;
      return Promise.resolve();
    };
    return Promise.resolve({ close });
  }

  connect<T extends FakeStream = FakeStream>(stream: T = new FakeStream() as T): T {
    this.#accept?.(stream);
    return stream;
  }
}
