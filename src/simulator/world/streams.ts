// Local streams of one machine: the daemon listens on them, and guests connect to them.

import { HoldfastError } from '../../model/errors.ts';
import type { Listener, Stream, StreamEvents, Streams } from '../../ports/streams.ts';
import type { Process } from './process.ts';
import type { Receiver, VirtualTime } from './time.ts';

export interface ClientStream {
  send(bytes: Uint8Array): void;
  close(): void;
}

export interface ClientEvents {
  data(bytes: Uint8Array): void;
  closed(): void;
}

/** The daemon's end of a socket. Its events reach, in their order, the thread that has it when they are due. */
class End<Handler> {
  handler: Handler | null = null;
  process: Process;
  readonly #time: VirtualTime;
  #isDetached = false;
  #posted = 0;
  /** By number: the events that have not been delivered. */
  readonly #events = new Map<number, (handler: Handler) => void>();
  /** Rises with each change of the thread. */
  #turn = 0;

  constructor(time: VirtualTime, process: Process) {
    this.#time = time;
    this.process = process;
  }

  post(delayMs: number, event: (handler: Handler) => void): void {
    const [number, turn] = [(this.#posted += 1), this.#turn];
    this.#events.set(number, event);
    const deliver = () => {
      if (this.#isDetached || turn !== this.#turn) return;
      this.#events.delete(number);
      if (this.handler !== null) event(this.handler);
    };
    this.#time.after(delayMs, deliver, this.process);
  }

  detach(): void {
    this.#isDetached = true;
  }

  adopt(process: Process): void {
    const events = [...this.#events.values()];
    this.#events.clear();
    this.#isDetached = false;
    this.#turn += 1;
    this.process = process;
    for (const event of events) this.post(0, event);
  }
}

type Server = End<(stream: Stream) => void>;

interface Sockets {
  readonly listener: Listener;
  readonly streams: readonly Stream[];
}

/** One hop through the machine's kernel, including the wake-up of the other side. */
const hopMs = 0.02;

export class LocalStreams {
  readonly #time: VirtualTime;
  readonly #listeners = new Map<string, Server>();
  readonly #ends = new WeakMap<Listener | Stream, Server | End<StreamEvents>>();
  readonly #hangUps = new Set<() => void>();

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** Where the daemon listens. */
  get paths(): string[] {
    return [...this.#listeners.keys()];
  }

  /** The port as one run of the daemon sees it. */
  attach(process: Process): Streams {
    return {
      listen: async (path, onStream) => {
        const server: Server = new End(this.#time, process);
        server.handler = onStream;
        if (process.isAlive) this.#listeners.set(path, server);
        const listener = {
          close: async () => {
            if (this.#listeners.get(path) === server) this.#listeners.delete(path);
          },
        };
        this.#ends.set(listener, server);
        return listener;
      },
      detach: (listener, streams): Sockets => {
        for (const one of [listener, ...streams]) this.#ends.get(one)?.detach();
        return { listener, streams };
      },
      adopt: (sockets, _path, onStream) => {
        const { listener, streams } = sockets as Sockets;
        (this.#ends.get(listener) as Server).handler = onStream;
        for (const one of [listener, ...streams]) this.#ends.get(one)?.adopt(process);
        return { listener, streams };
      },
      connect: async (path) => this.open(path, process),
    };
  }

  /** Like `connect`, as a stream of the port. Throws while nobody listens. */
  open(path: string, process: Receiver): Stream {
    let handler: StreamEvents | null = null;
    const client = this.connect(path, process, {
      data: (bytes) => handler?.data(bytes),
      closed: () => handler?.closed(),
    });
    if (client === null) throw new HoldfastError('disk-error', `Nobody listens on ${path}`);
    return {
      write(chunks) {
        for (const chunk of chunks) client.send(chunk);
        return true;
      },
      unsentBytes: 0,
      pause: () => {},
      resume: () => {},
      end: client.close,
      destroy: client.close,
      handle: (given) => {
        handler = given;
      },
    };
  }

  /** The daemon is gone: nobody listens any more, and every stream breaks. */
  kill(): void {
    this.#listeners.clear();
    for (const hangUp of [...this.#hangUps]) hangUp();
  }

  /** Returns null while nobody listens. */
  connect(path: string, client: Receiver, events: ClientEvents): ClientStream | null {
    const server = this.#listeners.get(path);
    if (server === undefined) return null;
    const end = new End<StreamEvents>(this.#time, server.process);
    let open = true;
    const hangUp = () => {
      if (!open) return;
      open = false;
      this.#hangUps.delete(hangUp);
      end.post(0, (handler) => handler.closed());
      this.#time.after(0, () => events.closed(), client);
    };
    this.#hangUps.add(hangUp);
    const stream: Stream = {
      write: (chunks, written) => {
        if (!end.process.isAlive) return true;
        const deliver = () => {
          if (!open) return;
          // Without `written` the server never reuses the chunks, so the client may read them in place.
          for (const chunk of chunks) events.data(written === undefined ? chunk : chunk.slice());
          written?.();
        };
        this.#time.after(hopMs, deliver, client);
        return true;
      },
      unsentBytes: 0,
      pause: () => {},
      resume: () => {},
      end: hangUp,
      destroy: hangUp,
      handle: (given) => {
        end.handler = given;
      },
    };
    this.#ends.set(stream, end);
    end.detach();
    server.post(0, (onStream) => {
      end.adopt(server.process);
      onStream(stream);
    });
    return {
      send: (bytes) =>
        end.post(hopMs, (handler) => {
          end.process.chunksRead += 1;
          if (open) handler.data(bytes);
        }),
      close: hangUp,
    };
  }
}
