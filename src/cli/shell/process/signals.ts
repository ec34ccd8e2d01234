// Turns SIGINT, SIGTERM and SIGHUP into an abort signal, so that a command can clean up before it exits.

import { isatty } from 'node:tty';
import { Interrupted } from '../failure.ts';

export interface Interruption extends Disposable {
  readonly signal: AbortSignal;
  /** Rejects when interrupted. */
  readonly promise: Promise<never>;
  abort(reason: Error): void;
  /** Stops handling signals. */
  release(): void;
}

/** Handles signals until it is released or disposed of. `what` names in the message what was interrupted; `hint` follows it. */
export function interruption(what: string, hint?: string): Interruption {
  const controller = new AbortController();
  const { signal } = controller;
  const promise = new Promise<never>((_, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason as Error), { once: true });
  });
  promise.catch(() => undefined);
  const names = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  const interrupt = (name: NodeJS.Signals): void =>
    controller.abort(new Interrupted(`${what} was interrupted by ${name}.`, hint));
  const exitIfHungUp = watchHangup();
  for (const name of names) process.on(name, interrupt);
  function release(): void {
    for (const name of names) process.off(name, interrupt);
    // At the exit, because the caller may have more to clean up.
    if (exitIfHungUp !== null) process.once('exit', exitIfHungUp);
  }
  const abort = (reason: Error): void => controller.abort(reason);
  return { signal, promise, abort, release, [Symbol.dispose]: release };
}

/** Node restores the terminal's settings when it exits, and aborts with a failed assertion if the terminal is gone. A
 * command that handles SIGHUP therefore cleans up first, and then lets the signal end the process.
 * Returns the function to call after cleaning up, when SIGHUP is no longer handled; null without a terminal. */
function watchHangup(): (() => void) | null {
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  if (terminals.length === 0) return null;
  return () => {
    if (terminals.some((descriptor) => !isatty(descriptor))) process.kill(process.pid, 'SIGHUP');
  };
}
