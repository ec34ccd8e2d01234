// The port for local byte streams, which the host serves to programs on the same machine (NBD to QEMU).

export interface Stream {
  /** Queues the chunks, which must not change afterwards. Returns false while the peer is slow to read: then wait for
   * `drained` before producing more. `written` is called, if at all, when the chunks are no longer needed. */
  write(chunks: readonly Uint8Array[], written?: () => void): boolean;
  /** Bytes that were written and that this host still holds, because the peer has not taken them. */
  readonly unsentBytes: number;
  /** `pause` stops delivering what the peer sends, which then waits at the peer; `resume` starts again. */
  pause(): void;
  resume(): void;
  /** Whether the peer has closed its end. `closed` follows only after all that it had sent has been delivered. */
  isPeerGone?(): boolean;
  /** Ends the stream after what was written has gone out. */
  end(): void;
  /** Breaks the stream at once. */
  destroy(): void;
  /** Sets the event handlers. Must be called once, before the next turn of the event loop. */
  handle(events: StreamEvents): void;
}

export interface StreamEvents {
  data(bytes: Uint8Array): void;
  /** Returns the memory into which the next bytes are to be received. A stream either never calls this, or does so
   * before each `data`, which then gets the start of that memory. */
  space?(): Uint8Array;
  drained(): void;
  closed(): void;
}

export interface Listener {
  close(): Promise<void>;
}

/** A listener and its streams on their way to another thread. They stay open, and what their peers send waits. */
export type DetachedSockets = object;

export interface Streams {
  /** Serves a name (a path of a Unix socket, mode 0600); replaces a stale socket of that name. */
  listen(path: string, onStream: (stream: Stream) => void): Promise<Listener>;
  /** Connects to a Unix socket of this machine. Rejects with `disk-error`. Absent: this side only serves. */
  connect?(path: string): Promise<Stream>;
  /** Takes all of them from this thread; only `closed` may still be called. Null: that is not possible now, and nothing
   * has changed. */
  detach?(listener: Listener, streams: readonly Stream[]): DetachedSockets | null;
  /** Continues with them, once. The streams have the order in which they were detached. */
  adopt?(
    sockets: DetachedSockets,
    path: string,
    onStream: (stream: Stream) => void,
  ): { readonly listener: Listener; readonly streams: readonly Stream[] };
}
