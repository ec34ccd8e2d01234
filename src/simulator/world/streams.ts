// Local streams of one machine: the daemon listens on them, and guests connect to them.

import { HoldfastError } from '../../model/errors.ts';
import type { Stream, StreamEvents, Streams } from '../../ports/streams.ts';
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

interface Server {
  readonly process: Process;
  readonly onStream: (stream: Stream) => void;
}

/** One hop through the machine's kernel, including the wake-up of the other side. */
const hopMs = 0.02;

export class LocalStreams {
  readonly #time: VirtualTime;
  readonly #listeners = new Map<string, Server>();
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
        const server = { process, onStream };
        if (process.isAlive) this.#listeners.set(path, server);
        return {
          close: async () => {
            if (this.#listeners.get(path) === server) this.#listeners.delete(path);
          },
        };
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
    const { process } = server;
    let handler: StreamEvents | null = null;
    let open = true;
    const hangUp = () => {
      if (!open) return;
      open = false;
      this.#hangUps.delete(hangUp);
      this.#time.after(0, () => handler?.closed(), process);
      this.#time.after(0, () => events.closed(), client);
    };
    this.#hangUps.add(hangUp);
    const stream: Stream = {
      write: (chunks, written) => {
        if (!process.isAlive) return true;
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
        handler = given;
      },
    };
    this.#time.after(0, () => server.onStream(stream), process);
    return {
      send: (bytes) => {
        const deliver = () => {
          if (open) handler?.data(bytes);
        };
        this.#time.after(hopMs, deliver, process);
      },
      close: hangUp,
    };
  }
}
