// A disk that a host serves through its API, with a client on it. The command line would take a process for each.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { diskSocket } from '../../../../src/daemon/config.ts';
import type { VmId } from '../../../../src/model/ids.ts';
import type { RealCluster } from '../../../e2e/support/real-cluster.ts';
import { NbdClient } from '../../crash/nbd-client.ts';

export interface Served {
  readonly client: NbdClient;
  end(): Promise<void>;
}

/** Shares the export of a guest that runs on this host. */
export async function shareWithGuest(
  cluster: RealCluster,
  host: string,
  id: string,
  disk: string,
): Promise<Served> {
  const socket = diskSocket(join(cluster.folder, host, 'data/run'), id as VmId, disk);
  const client = await NbdClient.open(socket, '');
  return { client, end: async () => client.close() };
}

/** Resolves to the reason if the host refuses. */
export async function serve(
  cluster: RealCluster,
  host: string,
  {
    vm,
    disk,
    snapshot,
  }: { readonly vm: string; readonly disk: string; readonly snapshot?: string },
): Promise<Served | string> {
  const socket = join(cluster.folder, `${randomUUID().slice(0, 8)}.nbd`);
  const body = { socket, readOnly: snapshot !== undefined, ...(snapshot && { snapshot }) };
  const stop = new AbortController();
  let onServing = () => {};
  const serving = new Promise<null>((resolve) => (onServing = () => resolve(null)));
  const ended = cluster
    .api(host)
    .serveDisk({ vm, disk }, body, { signal: stop.signal, onServing })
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
