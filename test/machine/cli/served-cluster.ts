// The fixture of the CLI's and the API's tests: a real API server for host-1 of a simulated cluster. Virtual time passes
// only in calls of the manager and when the test says so, so the machine's load does not change what a command finds.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { type App, createApp } from '../../../src/api/server/app.ts';
import { type ApiOptions, addRoutes, serveApi } from '../../../src/api/server/server.ts';
import type { Io } from '../../../src/cli/shell/io.ts';
import type { Manager, VmRequest } from '../../../src/manager/api.ts';
import type { ClusterEvent } from '../../../src/model/events.ts';
import { hostId } from '../../../src/model/ids.ts';
import { inOwnTurn } from '../../../src/platform/promises.ts';
import { Cluster, type Machine } from '../../support/cluster.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { runCaptured, testFolder } from './run-cli.ts';

export const webVm = {
  name: 'web',
  memoryBytes: 96 * 2 ** 20,
  disks: [{ sizeBytes: 4 * 2 ** 20 }],
};
const caStatus = async () => ({ host: 'host-1', fingerprint: 'AB:CD', next: null, hosts: [] });
export const hostCommands: ApiOptions['hostCommands'] = {
  createToken: async () => 'join',
  shareCaKey: async () => ({ added: [], holders: [] }),
  rotateCertificate: async (host: string) => ({
    host,
    certificateFingerprint: 'AB:CD',
    oldRevoked: true,
  }),
  caRotation: () => ({
    ...{ status: caStatus, start: caStatus, accept: caStatus, finish: caStatus, cancel: caStatus },
    request: async () => 'request',
    sign: async () => 'signed',
  }),
};
/** In virtual time; longer than any timeout of the product's own. */
const hangMs = 20 * 60_000;
/** Passes after each call: the other hosts hear of it, and a command that polls sees progress. */
const pauseMs = 500;

type WritableManager = { -readonly [Key in keyof Manager]: Manager[Key] };
export type Served = Awaited<ReturnType<typeof served>>;

/** Starts the cluster and the server. Both end with the test. */
export async function served(cluster = new Cluster({ hosts: 3 }), api: Partial<ApiOptions> = {}) {
  const manager = await startedManager(cluster);
  const folder = testFolder();
  const socketPath = api.socketPath ?? join(folder, 'api.sock');
  async function serve(more: Partial<ApiOptions> = {}) {
    const log = new SilentLog();
    const server = await serveApi({ socketPath, manager, hostCommands, log, ...api, ...more });
    onTestFinished(() => server.close());
    return server;
  }
  const run = (line: string | readonly string[], io: Partial<Io> = {}) =>
    runCaptured(
      ['--socket', socketPath, ...(typeof line === 'string' ? line.split(' ') : line)],
      io,
    );
  /** Its replicas are on host-1 and host-2. */
  const addVm = (name: string, more: Partial<VmRequest> = {}) =>
    manager.createVm({
      ...webVm,
      name,
      hosts: cluster.machines.slice(0, 3).map((machine) => machine.name),
      ...more,
    });
  return {
    cluster,
    manager,
    folder,
    socketPath,
    server: await serve(),
    serve,
    run,
    json: async (line: string) => JSON.parse((await run(`${line} -o json`)).out),
    addVm,
    runVm: async (name: string, on = 'host-1', more: Partial<VmRequest> = {}) => {
      await addVm(name, more);
      await manager.startVm(name, { on: hostId(on) });
      await cluster.run(3000);
    },
    /** Cuts the power of the hosts, and waits until the others have dealt with that. */
    crash: async (...hosts: string[]) => {
      for (const host of hosts) cluster.machine(host).crash();
      await cluster.run(12_000);
    },
    emit: (message: string, more: Partial<ClusterEvent> = {}) => {
      const [{ host, name, virtual }] = cluster.machines;
      host?.addEvent({
        at: virtual.wallTimeMs,
        host: name,
        type: 'vm.ready',
        text: message,
        ...more,
      });
    },
    file: (name: string, content: string | Buffer) => {
      writeFileSync(join(folder, name), content);
      return join(folder, name);
    },
    /** Without the client, for what that would not send. */
    send: async (route: string, body?: string | Buffer, type = 'application/json') => {
      const [method, path] = route.split(' ');
      const headers = body === undefined ? {} : { 'content-type': type };
      const sent = request({ socketPath, method, path, headers, agent: false }).on(
        'error',
        () => {},
      );
      const [reply] = (await once(sent.end(body), 'response')) as [IncomingMessage];
      return {
        status: reply.statusCode,
        type: reply.headers['content-type'],
        body: await text(reply),
      };
    },
  };
}

/** Starts the cluster, and returns the manager of host-1, whose calls need no `cluster.wait`. */
export async function startedManager(
  cluster = new Cluster({ hosts: 3 }),
): Promise<WritableManager> {
  cluster.workload.intervalMs = 2000;
  const bridges = ['br0', 'br1'];
  for (const { virtual } of cluster.machines) {
    virtual.capabilities = { ...virtual.capabilities, bridges, vlanBridges: bridges };
  }
  await cluster.start();
  await cluster.run(1000);
  return paced(cluster, cluster.machines[0].manager);
}

/** The clusters whose time a call is advancing. A precondition calls the manager again meanwhile. */
const advancing = new Set<Cluster>();

/** Wraps the manager or one of its parts, so that each asynchronous call advances virtual time until it has ended. A test
 * injects a fault by assigning to a member. That replaces it for the API alone, and takes no virtual time. */
function paced<Part extends object>(cluster: Cluster, part: Part): Part {
  const { time } = cluster.world;
  async function finish(work: Promise<unknown>): Promise<unknown> {
    if (advancing.has(cluster)) return work;
    const ended = Promise.allSettled([work]);
    await inOwnTurn(() => {
      advancing.add(cluster);
      try {
        time.await(ended, hangMs);
      } finally {
        advancing.delete(cluster);
      }
      time.advance(pauseMs);
    });
    return work;
  }
  return new Proxy<Record<PropertyKey, unknown>>(
    {},
    {
      get(own, key) {
        if (Object.hasOwn(own, key)) return own[key];
        const member: unknown = Reflect.get(part, key);
        if (typeof member === 'object' && member !== null)
          return (own[key] = paced(cluster, member));
        if (typeof member !== 'function') return member;
        return (...args: unknown[]) => {
          const result: unknown = member.apply(part, args);
          return result instanceof Promise ? finish(result) : result;
        };
      },
    },
  ) as Part;
}

/** The listeners to events that the API adds from now on, until it removes them. */
export function eventListeners(manager: WritableManager): ReadonlySet<unknown> {
  const listeners = new Set();
  const onEvent = manager.onEvent.bind(manager);
  manager.onEvent = (listener) => {
    const remove = onEvent(listener);
    listeners.add(listener);
    return () => {
      listeners.delete(listener);
      remove();
    };
  };
  return listeners;
}

/** The routes of any host, for requests that are injected and may overlap; see `settle`. A request without a
 * `remoteAddress` of its own stands for one over the Unix socket. */
export function appOf({ manager }: Machine, extend?: (app: App) => void): App {
  const app = createApp(new SilentLog(), 3_600_000);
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
