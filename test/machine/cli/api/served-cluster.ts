// The real API server on each host of a simulated cluster. Requests are injected, and virtual time passes while they run.

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { InjectOptions } from 'fastify';
import { onTestFinished } from 'vitest';
import { type App, createApp } from '../../../../src/api/server/app.ts';
import { type ApiOptions, addRoutes } from '../../../../src/api/server/server.ts';
import { Cluster, type Machine } from '../../../support/cluster.ts';
import { silentLog } from '../fake-manager.ts';

export const webVm = {
  name: 'web',
  memoryBytes: 96 * 2 ** 20,
  disks: [{ sizeBytes: 4 * 2 ** 20 }],
};
const hostCommands: ApiOptions['hostCommands'] = {
  createToken: async () => 'join',
  shareCaKey: async () => ({ added: [], holders: [] }),
  rotateCertificate: async (host: string) => ({ host, certificateFingerprint: 'AB:CD' }),
};
/** In virtual time; longer than any timeout of the product's own. */
const hangMs = 20 * 60_000;

/** A request without a `remoteAddress` of its own stands for one over the Unix socket. */
export function appOf({ manager }: Machine, extend?: (app: App) => void): App {
  const app = createApp(silentLog, 3_600_000);
  app.addHook('onRequest', async ({ raw: { socket } }) => {
    if (socket.remoteAddress === '127.0.0.1') Object.assign(socket, { remoteAddress: undefined });
  });
  extend?.(app);
  const routes = addRoutes(app, { manager, hostCommands });
  onTestFinished(async () => {
    void routes.close(); // it may wait for virtual time
    await app.close();
  });
  return app;
}

/** Lets virtual time pass until `work` has settled. */
export async function settle<Result>(cluster: Cluster, work: Promise<Result>): Promise<Result> {
  const state = { isDone: false };
  const done = work.finally(() => Object.assign(state, { isDone: true }));
  const startMs = cluster.now();
  for (let turns = 0; !state.isDone; turns += 1) {
    if (cluster.now() - startMs > hangMs) throw new Error('The request hangs');
    await (turns < 5 ? nextTurn() : cluster.run(Math.min(turns, 200)));
  }
  return done;
}

export async function servedCluster() {
  const cluster = new Cluster({ hosts: 3 });
  await cluster.start();
  const apps: App[] = [];
  function send(host: number, route: string, payload?: object, headers = {}) {
    const [method, url] = route.split(' ');
    apps[host] ??= appOf(cluster.machines[host]!);
    return apps[host].inject({ method, url, payload, headers } as InjectOptions);
  }
  const settled = <Result>(work: Promise<Result>) => settle(cluster, work);
  const call = (...args: Parameters<typeof send>) => settled(send(...args));
  return { cluster, send, settled, call };
}
