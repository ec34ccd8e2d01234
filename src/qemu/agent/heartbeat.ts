// Reads the lines that a guest writes to its heartbeat port, and reconnects when the connection breaks. The guest is
// untrusted and may flood the port, so bytes and lines per second are rate-limited, counting empty and unfinished lines
// too. Over the limit the port is not read for a second, which blocks the guest's writes.

import type { DriverEnvironment } from '../environment.ts';
import { LineSocket } from '../line-socket.ts';

const maxLineBytes = 1024;
const maxLinesPerSecond = 500;
const maxBytesPerSecond = maxLinesPerSecond * maxLineBytes;
const timeoutMs = 5000;
const retryMs = 250;

export interface HeartbeatOptions extends Pick<DriverEnvironment, 'clock' | 'log'> {
  readonly path: string;
  readonly onLine: (line: string) => void;
}

export class HeartbeatReader {
  readonly #options: HeartbeatOptions;
  #socket: LineSocket | null = null;
  #running = false;
  #secondBeganMs = 0;
  #lines = 0;
  #bytes = 0;
  #isHeld = false;

  constructor(options: HeartbeatOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#running) return;
    this.#running = true;
    void this.#connect();
  }

  stop(): void {
    this.#running = false;
    this.#socket?.close();
  }

  async #connect(): Promise<void> {
    const { path, clock } = this.#options;
    try {
      const socket = await LineSocket.connect(path, { clock, timeoutMs, maxLineBytes });
      socket.handle({
        bytes: (count) => this.#onBytes(socket, count),
        line: (text) => this.#onLine(socket, text),
        closed: () => {
          this.#socket = null;
          this.#again();
        },
      });
      this.#socket = socket;
      if (!this.#running) socket.close();
    } catch {
      this.#again();
    }
  }

  #again(): void {
    this.#options.clock.after(retryMs, () => {
      if (this.#running && this.#socket === null) void this.#connect();
    });
  }

  #onBytes(socket: LineSocket, count: number): void {
    const nowMs = this.#options.clock.now();
    if (nowMs - this.#secondBeganMs >= 1000) {
      this.#secondBeganMs = nowMs;
      this.#lines = 0;
      this.#bytes = 0;
    }
    this.#bytes += count;
    if (this.#bytes > maxBytesPerSecond) this.#hold(socket);
  }

  #onLine(socket: LineSocket, text: string): void {
    if (!this.#running) return;
    this.#lines += 1;
    if (this.#lines > maxLinesPerSecond) this.#hold(socket);
    else if (text !== '') this.#options.onLine(text);
  }

  #hold(socket: LineSocket): void {
    socket.pause();
    if (this.#isHeld) return;
    this.#isHeld = true;
    const { clock, log, path } = this.#options;
    log.warn('the guest is flooding its heartbeat port; dropping lines', { path });
    clock.after(1000, () => {
      this.#isHeld = false;
      this.#socket?.resume();
    });
  }
}
