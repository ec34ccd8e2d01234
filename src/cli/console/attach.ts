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
import { rawScreen, textScreen } from './screen.ts';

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
  { lines, escapeKey, wait, lingerMs }: AttachOptions,
): Promise<void> {
  const { io } = session;
  const ended = new AbortController();
  const { signal } = ended;
  const consoles = new ConsoleClient(await session.client(), signal);
  await consoles.check(nameOrId, 'serial').catch((error: unknown) => {
    const isAway = error instanceof ApiError && ['not-running', 'unreachable'].includes(error.code);
    if (!wait || !isAway) throw error;
  });
  using signals = interruption('The console');
  const quit = (): void => ended.abort();
  process.on('SIGQUIT', quit);
  io.closed.addEventListener('abort', quit);
  const isInteractive = process.stdin.isTTY && process.stdout.isTTY;
  const screen = isInteractive ? rawScreen(signal) : textScreen(io, signal);
  const events = new EventEmitter();
  /** The VM's id once it is known, so that a rename does not end the session. */
  let vm = nameOrId;
  let isConnected = false;
  const port: GuestPort = {
    isConnected: () => isConnected,
    async connected() {
      if (!isConnected) await once(events, 'connected', { signal });
    },
    send: (bytes) => consoles.sendInput(vm, bytes),
  };

  async function showOutput(): Promise<void> {
    for await (const update of followLog(consoles, vm, { lines }, signal)) {
      if ('page' in update) {
        vm = update.page.vm;
        await screen.write(update.bytes, update.isHistory);
      } else {
        screen.notice(update.status.text);
        isConnected = update.status.isRunning;
        if (isConnected) events.emit('connected');
      }
    }
  }

  function readKeys(): Promise<void> {
    screen.notice(`Press ${escapeKeyName(escapeKey)} to leave the console`);
    const onDropped = (reason: string): void => {
      if (!signal.aborted) screen.notice(reason);
    };
    return sendKeys(process.stdin, port, { escapeKey, onDropped });
  }

  async function readPipe(): Promise<void> {
    try {
      await port.connected();
      await sendPiped(process.stdin, port);
      await sleep(lingerMs, null, { signal });
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  try {
    const input = isInteractive ? readKeys() : readPipe();
    await Promise.race([input, showOutput(), signals.promise]);
  } finally {
    ended.abort();
    screen.close();
    process.stdin.destroy();
    process.off('SIGQUIT', quit);
  }
}
