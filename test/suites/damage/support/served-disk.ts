// A disk that a host serves through its API, with a client on it. The command line would take a process for each.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { RealCluster } from '../../../e2e/support/real-cluster.ts';
import { NbdClient } from '../../crash/nbd-client.ts';

export interface Served {
  readonly client: NbdClient;
  end(): Promise<void>;
}

/** Resolves to the reason if the host refuses. */
export async function serve(
  cluster: RealCluster,
  host: string,
  name: { readonly vm: string; readonly disk: string },
): Promise<Served | string> {
  const socket = join(cluster.folder, `${randomUUID().slice(0, 8)}.nbd`);
  const stop = new AbortController();
  let onServing = () => {};
  const serving = new Promise<null>((resolve) => (onServing = () => resolve(null)));
  const ended = cluster
    .api(host)
    .serveDisk(name, { socket, readOnly: false }, { signal: stop.signal, onServing })
    .then((error) => error?.message ?? '', String);
  const refusal = await Promise.race([serving, ended]);
  if (refusal !== null) return refusal;
  const client = await NbdClient.open(socket, '');
  return {
    client,
    async end() {
      client.close();
      stop.abort();
      await ended;
    },
  };
}

/** Tries until the host serves the disk, and rejects with the last reason after so long. */
export async function serveWithin(limitMs: number, ...args: Parameters<typeof serve>) {
  const untilMs = performance.now() + limitMs;
  for (;;) {
    const served = await serve(...args).catch(String);
    if (typeof served !== 'string') return served;
    if (performance.now() > untilMs) throw new Error(`${args[2].vm} is not served: ${served}`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}
