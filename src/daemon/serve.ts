// Serves the API until a signal arrives or the host asks for a restart. The API is closed first, so that no client gets
// half a reply, and then the host. The guests keep running under their guards, which is how the daemon is upgraded.

import { setTimeout as pause } from 'node:timers/promises';
import type { RemoteOptions } from '../api/server/access/remote-access.ts';
import type { HostCommands } from '../api/server/cluster/host-handlers.ts';
import type { ApiServer } from '../api/server/server.ts';
import type { Manager } from '../manager/api.ts';
import { HoldfastError } from '../model/errors.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';

export interface Served {
  /** Resolves with the reason when the host asks for a restart. */
  readonly restart: Promise<string>;
  readonly manager: Manager;
  readonly hostCommands: HostCommands;
  readonly clock: Clock;
  readonly log: Log;
  readonly socketPath: string;
  /** The API's code is loaded only when this has resolved. */
  readonly after?: Promise<void>;
  readonly remote?: () => Promise<RemoteOptions>;
  /** Stops the host and leaves the guests alone. */
  stop(): Promise<void>;
}

const retryMs = 1000;
/** Loading and building the API occupy the control thread. Leases are renewed between these steps. */
const betweenStepsMs = 10;
const signals = ['SIGTERM', 'SIGINT'] as const;

/** Resolves when the daemon has stopped, on a signal (`stopped`) or for a restart (`again`). */
export async function serveUntilStopped(host: Served): Promise<'stopped' | 'again'> {
  const { log } = host;
  const { promise: signal, resolve: onSignal } = Promise.withResolvers<NodeJS.Signals>();
  // Done first, because a signal during the start must not end the process half-way.
  for (const name of signals) process.once(name, onSignal);
  let isSignalled = false;
  void signal.then(() => {
    isSignalled = true;
  });
  let isOver = false;
  const over = Promise.withResolvers<void>();
  const serving = Promise.race([host.after, over.promise]).then(() =>
    isOver ? null : serveWhenPossible(host, () => isOver),
  );
  let end: 'stopped' | 'again';
  try {
    const ended = Promise.race([
      signal.then((name) => {
        log.info('stopping; guests keep running', { signal: name });
        return 'stopped' as const;
      }),
      host.restart.then((reason) => {
        log.warn('restarting; guests keep running', { reason });
        return 'again' as const;
      }),
    ]);
    end = await Promise.race([ended, serving.then(() => ended)]);
  } finally {
    isOver = true;
    over.resolve();
    const api = await serving.catch(() => null);
    await api?.close();
    await host.stop();
    for (const name of signals) process.removeListener(name, onSignal);
  }
  return isSignalled ? 'stopped' : end; // a signal during the shutdown cancels a restart
}

/** Tries to serve the API until that succeeds: the host's votes, replicas and guests are needed even if there is no
 * space for the API's socket. Resolves with null if the daemon ends first. */
async function serveWhenPossible(host: Served, isOver: () => boolean): Promise<ApiServer | null> {
  const { remote: _, ...local } = host;
  const remote = await host.remote?.();
  await pause(betweenStepsMs);
  const { serveApi } = await import('../api/server/server.ts');
  await pause(betweenStepsMs);
  let lastError = '';
  while (!isOver()) {
    try {
      const api = await serveApi({ ...local, ...(remote && { remote }) });
      host.log.info('ready', { socket: host.socketPath });
      return api;
    } catch (error) {
      if (error instanceof HoldfastError) throw error;
      if (lastError !== String(error)) host.log.error(`cannot serve the API yet: ${String(error)}`);
      lastError = String(error);
      await pause(retryMs);
    }
  }
  return null;
}
