// A line-oriented connection to a Unix socket, shared by the clients of the guard, QMP and the heartbeat port. `closed`
// is called exactly once.

import { connect, type Socket } from 'node:net';
import { HoldfastError } from '../model/errors.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import { LineReader } from './lines.ts';

export interface LineEvents {
  /** Called with the number of bytes that arrived, before `line` is called for the lines that end in them. For clients
   * that limit how much they read. */
  bytes?(count: number): void;
  line(text: string): void;
  /** The connection has ended, by either side; nothing more comes. */
  closed(): void;
}

/** Whether the error says that no process serves the socket: not busy, but gone. */
export function hasNoListener(error: unknown): boolean {
  if (!(error instanceof HoldfastError) || !(error.cause instanceof Error)) return false;
  const { code } = error.cause as NodeJS.ErrnoException;
  return code === 'ECONNREFUSED' || code === 'ENOENT';
}

/** A command that awaits its answer. */
export interface Pending<Answer> {
  readonly command: string;
  readonly timer: Timer;
  resolve(answer: Answer): void;
  reject(error: HoldfastError): void;
}

export class LineSocket {
  readonly #socket: Socket;
  readonly #reader: LineReader;

  private constructor(socket: Socket, maxLineBytes: number) {
    this.#socket = socket;
    this.#reader = new LineReader(maxLineBytes);
  }

  /** Connects; rejects with `unreachable` where nobody listens, with `timeout` where nobody accepts. */
  static connect(
    path: string,
    options: { readonly clock: Clock; readonly timeoutMs: number; readonly maxLineBytes: number },
  ): Promise<LineSocket> {
    return new Promise((resolve, reject) => {
      const socket = connect(path);
      const giveUp = () => {
        if (!socket.connecting) return;
        socket.destroy();
        reject(new HoldfastError('timeout', `timed out connecting to ${path}`));
      };
      // If this process itself was stopped, the connection may have been made without being noticed yet.
      const timer = options.clock.after(options.timeoutMs, () => options.clock.defer(giveUp));
      socket.once('error', (error) => {
        timer.cancel();
        socket.destroy();
        reject(new HoldfastError('unreachable', error.message, { cause: error }));
      });
      socket.once('connect', () => {
        timer.cancel();
        socket.removeAllListeners('error');
        // An error is always followed by `close`.
        socket.on('error', () => {});
        resolve(new LineSocket(socket, options.maxLineBytes));
      });
    });
  }

  /** Call this once, in the same turn of the event loop in which the connection was made. */
  handle(events: LineEvents): void {
    this.#socket.on('data', (bytes: Buffer) => {
      events.bytes?.(bytes.length);
      for (const line of this.#reader.push(bytes)) {
        if (this.#socket.destroyed) return;
        events.line(line);
      }
    });
    this.#socket.once('close', () => events.closed());
    if (this.#socket.closed) events.closed();
  }

  write(line: string): void {
    if (!this.#socket.destroyed) this.#socket.write(`${line}\n`);
  }

  /** Stops reading, which blocks the sender, until `resume`. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    this.#socket.destroy();
  }
}
