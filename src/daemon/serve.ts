// The daemon's life around the host. The API answers from the moment the host is there until a signal says stop. Then
// the API is closed first, so that nobody gets half an answer, and the host after it. The guests stay under their
// guards: stopping the daemon is how it is upgraded.

import { type ApiServer, type HostCommands, serveApi } from '../api/server/server.ts';
import type { Manager } from '../manager/api.ts';
import { HoldfastError } from '../model/errors.ts';
import type { Log } from '../ports/log.ts';

export interface Served {
  /** Resolves with the reason when the host wants to start again. */
  readonly restart: Promise<string>;
  readonly manager: Manager;
  readonly hostCommands: HostCommands;
  readonly log: Log;
  readonly socketPath: string;
  /** Stops the host and leaves the guests alone. */
  stop(): Promise<void>;
}

const serveAgainMs = 1000;
const signals = ['SIGTERM', 'SIGINT'] as const;

/** Resolves when the daemon has stopped, because it was told to (`stopped`) or because the host wants to start again
 * (`again`). */
export async function serveUntilStopped(host: Served): Promise<'stopped' | 'again'> {
  const { log } = host;
  let tell: (name: NodeJS.Signals) => void = () => {};
  // Done first, because a signal during the start must not end the process half-way.
  const signal = new Promise<NodeJS.Signals>((resolve) => {
    tell = resolve;
    for (const name of signals) process.once(name, tell);
  });
  let isTold = false;
  void signal.then(() => {
    isTold = true;
  });
  let isOver = false;
  const serving = serveWhenPossible(host, () => isOver);
  let end: 'stopped' | 'again';
  try {
    const ended = Promise.race([
      signal.then((name) => {
        log.info('stopping; the guests go on', { signal: name });
        return 'stopped' as const;
      }),
      host.restart.then((reason) => {
        log.warn('beginning anew; the guests go on', { reason });
        return 'again' as const;
      }),
    ]);
    end = await Promise.race([ended, serving.then(() => ended)]);
  } finally {
    isOver = true;
    const api = await serving.catch(() => null);
    await api?.close();
    await host.stop();
    for (const name of signals) process.removeListener(name, tell);
  }
  return isTold ? 'stopped' : end; // a daemon that was told to stop while it ended does not start again
}

/** Tries to serve the API until that succeeds: the host's votes, copies and guests are needed even if there is no room
 * for the API's socket. Resolves with null if the daemon ends first. */
async function serveWhenPossible(host: Served, isOver: () => boolean): Promise<ApiServer | null> {
  let told = '';
  while (!isOver()) {
    try {
      const api = await serveApi(host);
      host.log.info('ready', { socket: host.socketPath });
      return api;
    } catch (error) {
      if (error instanceof HoldfastError) throw error;
      if (told !== String(error)) host.log.error(`the API can not be served yet: ${String(error)}`);
      told = String(error);
      await new Promise((resolve) => setTimeout(resolve, serveAgainMs));
    }
  }
  return null;
}
