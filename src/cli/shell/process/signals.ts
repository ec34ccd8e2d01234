// Turns SIGINT, SIGTERM and SIGHUP into an abort signal, so that a command can clean up before it exits.

import { Interrupted } from '../failure.ts';
import { watchHangup } from './hangup.ts';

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
