// The real API server on the managers of a simulated cluster: conditions, retries, pages, tasks, and bad input for every
// operation of the OpenAPI document.

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { InjectOptions } from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { createApp } from '../../../src/api/server/app.ts';
import { type ApiOptions, addRoutes } from '../../../src/api/server/server.ts';
import { Cluster } from '../../support/cluster.ts';
import { silentLog } from '../fake-manager.ts';

const vm = { name: 'web', memoryBytes: 96 * 2 ** 20, disks: [{ sizeBytes: 4 * 2 ** 20 }] };
const hostCommands: ApiOptions['hostCommands'] = {
  createToken: async () => 'join',
  shareCaKey: async () => ({ added: [], holders: [] }),
  rotateCertificate: async (host: string) => ({ host, certificateFingerprint: 'AB:CD' }),
};

async function servedCluster() {
  const cluster = new Cluster({ hosts: 3 });
  await cluster.start();
  const apps = cluster.machines.map(({ manager }) => {
    const app = createApp(silentLog, 3_600_000);
    // An injected request stands for one over the Unix socket, which has no address.
    app.addHook(
      'onRequest',
      async ({ raw }) => void Object.assign(raw.socket, { remoteAddress: undefined }),
    );
    addRoutes(app, { manager, hostCommands });
    onTestFinished(() => app.close());
    return app;
  });
  function send(host: number, route: string, payload?: object, headers = {}) {
    const [method, url] = route.split(' ');
    return apps[host]!.inject({ method, url, payload, headers } as InjectOptions);
  }
  /** Lets virtual time pass until `work` has settled. */
  async function settled<Result>(work: Promise<Result>): Promise<Result> {
    const state = { isDone: false };
    const done = work.finally(() => Object.assign(state, { isDone: true }));
    for (let turns = 0; !state.isDone; turns += 1) {
      if (turns > 6000) throw new Error('The request hangs');
      await (turns < 5 ? nextTurn() : cluster.run(20));
    }
    return done;
  }
  const call = (...args: Parameters<typeof send>) => settled(send(...args));
  return { cluster, send, settled, call };
}

it('lets one of two changes with the same ETag through, on different hosts', async () => {
  const { send, settled, call } = await servedCluster();
  const headers = { 'if-match': (await call(0, 'POST /v1/vms', vm)).headers.etag };
  await call(1, 'GET /v1/objects');
  const both = await settled(
    Promise.all([0, 1].map((host) => send(host, 'PATCH /v1/vms/web', { cpus: 2 + host }, headers))),
  );
  expect(both.map(({ statusCode }) => statusCode).sort((a, b) => a - b)).toEqual([200, 412]);
  expect((await call(2, 'DELETE /v1/vms/web', undefined, headers)).statusCode).toBe(412);
  const current = { 'if-match': both.find(({ statusCode }) => statusCode === 200)?.headers.etag };
  expect((await call(2, 'DELETE /v1/vms/web', undefined, current)).statusCode).toBe(200);
});

it('creates one VM for a key, pages it, and lists its task through another host', async () => {
  const { call } = await servedCluster();
  const key = { 'idempotency-key': 'one' };
  const first = await call(0, 'POST /v1/vms', vm, key);
  const retry = await call(1, 'POST /v1/vms', vm, key);
  expect([retry.statusCode, retry.json().id]).toEqual([201, first.json().id]);
  expect((await call(2, 'POST /v1/vms', { ...vm, name: 'db' }, key)).statusCode).toBe(422);
  const task = await call(2, `GET /v1/tasks/${String(first.headers['holdfast-task'])}`);
  expect(task.json()).toMatchObject({ kind: 'vm.create', host: 'host-1', state: 'succeeded' });
  await call(0, 'POST /v1/vms', { ...vm, name: 'db' });
  const page = await call(0, 'GET /v1/vms?limit=1');
  const next = await call(1, `GET ${/<(.*)>/.exec(String(page.headers.link))?.[1]}`);
  expect([...page.json(), ...next.json()]).toMatchObject([{ name: 'db' }, { name: 'web' }]);
  expect(next.headers.link).toBeUndefined();
  expect((await call(0, 'GET /v1/hosts?unknown=1')).statusCode).toBe(200);
});

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly { readonly in: string; readonly name: string }[];
  readonly requestBody?: { content: Record<string, { schema: { properties?: object } }> };
  readonly responses: Record<string, { readonly content?: object }>;
}

const seed = Number(process.env['SEED'] ?? 1);

it(`answers bad input to every operation without a 500, a hang or a changed VM (seed ${seed})`, async () => {
  const { cluster, call, send } = await servedCluster();
  await call(0, 'POST /v1/vms', vm);
  const { paths } = (await send(0, 'GET /v1/openapi.json')).json<{
    paths: Record<string, Record<string, Operation>>;
  }>();
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ path, method, ...operation })),
  );
  expect(new Set(operations.map(({ operationId }) => operationId)).size).toBe(operations.length);
  let state = seed;
  const pick = <Item>(items: readonly Item[]): Item => {
    state = (state * 48_271) % 2_147_483_647;
    return items[state % items.length] as Item;
  };
  const texts = ['nobody', '__proto__', 'constructor', 'é\0<b>', '-1', 'a.b', 'x'.repeat(120)];
  const values = [...texts, '', null, -1, 0.5, 2 ** 53 - 1, [], [null], {}, { a: {} }];
  const specs = () =>
    cluster
      .machine('host-1')
      .manager.vms()
      .map(({ spec }) => spec);
  for (const { path, method, parameters = [], requestBody, responses } of operations) {
    if (JSON.stringify(responses['200'] ?? '').includes('text/event-stream')) continue; // never ends
    const keys = Object.keys(requestBody?.content['application/json']?.schema.properties ?? {});
    const names = parameters.filter((one) => one.in === 'query').map(({ name }) => name);
    for (let round = 0; round < 4; round += 1) {
      const isKnown = round % 2 === 0 && method !== 'delete' && path.startsWith('/v1/vms/');
      const url = path.replace(/\{(\w+)\}/g, (_, name) =>
        isKnown && name === 'vm' ? 'web' : encodeURIComponent(pick(texts)),
      );
      const query = names.length === 0 ? '' : `?${pick(names)}=${encodeURIComponent(pick(texts))}`;
      const body = requestBody && { [pick([...keys, 'unknown'])]: pick(values) };
      const route = `${method.toUpperCase()} ${url}${query}`;
      const before = specs();
      const reply = await call(0, route, body);
      const what = `${route} ${JSON.stringify(body)}: ${reply.body.slice(0, 200)}`;
      expect.soft(reply.statusCode, what).not.toBe(500);
      expect([what, reply.statusCode >= 400 ? specs() : before]).toEqual([what, before]);
    }
  }
});
