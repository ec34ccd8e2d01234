// Turns SIGINT, SIGTERM and SIGHUP into an abort signal, so that a command can clean up before it exits.

import { Interrupted } from '../failure.ts';
import { watchHangup } from './hangup.ts';

export interface Interruption {
  readonly signal: AbortSignal;
  /** Rejects when interrupted. */
  readonly promise: Promise<never>;
  abort(reason: Error): void;
  /** Stops handling signals. */
  release(): void;
}

/** Handles signals until `release`. `what` names in the message what was interrupted; `hint` follows it. */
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
  return {
    signal,
    promise,
    abort: (reason) => controller.abort(reason),
    release() {
      for (const name of names) process.off(name, interrupt);
      // At the exit, because the caller may have more to clean up.
      if (exitIfHungUp !== null) process.once('exit', exitIfHungUp);
    },
  };
}
