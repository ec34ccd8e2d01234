// `holdfast vm console`: connects standard input and output to a VM's serial port, and stays connected through
// restarts and failovers.

import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '../../api/client/client.ts';
import { ConsoleClient } from '../../api/client/console.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { escapeKeyName } from './escape-key.ts';
import { followLog } from './follow.ts';
import { type GuestPort, sendKeys, sendPiped } from './input.ts';
import { rawScreen, type Screen, textScreen } from './screen.ts';

export interface AttachOptions {
  /** Lines of earlier output to show. */
  readonly lines: number;
  readonly escapeKey: number;
  /** Wait for a VM that is not running. */
  readonly wait: boolean;
  /** How long to show output after the end of piped input. */
  readonly lingerMs: number;
}

export async function attachConsole(
  session: Session,
  nameOrId: string,
  options: AttachOptions,
): Promise<void> {
  const { io } = session;
  const ended = new AbortController();
  const consoles = new ConsoleClient(await session.client(), ended.signal);
  await consoles.check(nameOrId, 'serial').catch((error: unknown) => {
    const isAway = error instanceof ApiError && ['not-running', 'unreachable'].includes(error.code);
    if (!options.wait || !isAway) throw error;
  });
  const signals = interruption('The console');
  const quit = (): void => ended.abort();
  process.on('SIGQUIT', quit);
  io.closed.addEventListener('abort', quit);
  const isInteractive = process.stdin.isTTY && process.stdout.isTTY;
  const screen = isInteractive ? rawScreen(ended.signal) : textScreen(io, ended.signal);
  try {
    const attachment = new Attachment(consoles, nameOrId, screen, options, ended.signal);
    const input = isInteractive ? attachment.readKeys() : attachment.readPipe();
    await Promise.race([input, attachment.showOutput(), signals.promise]);
  } finally {
    ended.abort();
    screen.close();
    process.stdin.destroy();
    process.off('SIGQUIT', quit);
    signals.release();
  }
}

class Attachment implements GuestPort {
  readonly #consoles: ConsoleClient;
  readonly #screen: Screen;
  readonly #options: AttachOptions;
  readonly #signal: AbortSignal;
  readonly #events = new EventEmitter();
  /** The VM's id once it is known, so that a rename does not end the session. */
  #vm: string;
  #isConnected = false;

  constructor(
    consoles: ConsoleClient,
    vm: string,
    screen: Screen,
    options: AttachOptions,
    signal: AbortSignal,
  ) {
    this.#consoles = consoles;
    this.#vm = vm;
    this.#screen = screen;
    this.#options = options;
    this.#signal = signal;
  }

  isConnected(): boolean {
    return this.#isConnected;
  }

  async connected(): Promise<void> {
    if (!this.#isConnected) await once(this.#events, 'connected', { signal: this.#signal });
  }

  send(bytes: Buffer): Promise<void> {
    return this.#consoles.sendInput(this.#vm, bytes);
  }

  async showOutput(): Promise<void> {
    const request = { lines: this.#options.lines };
    for await (const update of followLog(this.#consoles, this.#vm, request, this.#signal)) {
      if ('page' in update) {
        this.#vm = update.page.vm;
        await this.#screen.write(update.bytes, update.isHistory);
      } else {
        this.#screen.notice(update.status.text);
        this.#isConnected = update.status.isRunning;
        if (this.#isConnected) this.#events.emit('connected');
      }
    }
  }

  readKeys(): Promise<void> {
    const { escapeKey } = this.#options;
    this.#screen.notice(`Press ${escapeKeyName(escapeKey)} to leave the console`);
    const onDropped = (reason: string): void => {
      if (!this.#signal.aborted) this.#screen.notice(reason);
    };
    return sendKeys(process.stdin, this, { escapeKey, onDropped });
  }

  async readPipe(): Promise<void> {
    try {
      await this.connected();
      await sendPiped(process.stdin, this);
      await sleep(this.#options.lingerMs, null, { signal: this.#signal });
    } catch (error) {
      if (!this.#signal.aborted) throw error;
    }
  }
}
