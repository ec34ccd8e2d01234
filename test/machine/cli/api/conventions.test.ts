// The real API server on the managers of a simulated cluster: conditions, retries, pages and tasks.

import type { InjectOptions } from 'fastify';
import { expect, it } from 'vitest';
import type { App } from '../../../../src/api/server/app.ts';
import { Cluster } from '../../../support/cluster.ts';
import { appOf, settle, webVm } from '../served-cluster.ts';

const key = { 'idempotency-key': 'one' };

const vm = webVm;

async function servedCluster() {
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

it('replays the creation of a policy at the same host only', async () => {
  const { cluster, call } = await servedCluster();
  const create = (host: number, stripes = 1) =>
    call(host, 'POST /v1/policies', { name: 'gold', failuresToTolerate: 1, stripes }, key);
  const first = await create(0);
  const retry = await create(0);
  expect([retry.statusCode, retry.json()]).toEqual([201, first.json()]);
  expect((await create(0, 2)).json().code).toBe('idempotency-key-reused');
  await cluster.run(2000); // the other hosts get the policy
  expect((await create(1)).json().code).toBe('name-in-use');
});

it('lets one of two changes of a setting with the same ETag through', async () => {
  const { send, settled, call } = await servedCluster();
  const path = '/v1/cluster/admission';
  const headers = { 'if-match': (await call(0, `GET ${path}`)).headers.etag };
  const change = (action: string) => send(0, `PATCH ${path}`, { hostFailures: 1, action }, headers);
  const [first, second] = await settled(Promise.all([change('warn'), change('refuse')]));
  expect([first.statusCode, second.statusCode]).toEqual([200, 412]);
  const after = await call(0, `GET ${path}`);
  expect([after.json().reserve.action, after.headers.etag]).toEqual(['warn', first.headers.etag]);
});

it('answers with a task at once, and names the host whose tasks are missing', async () => {
  const { cluster, call } = await servedCluster();
  const accepted = await call(1, 'POST /v1/vms', vm, { prefer: 'respond-async' });
  expect([accepted.statusCode, accepted.json().state]).toEqual([202, 'running']);
  await cluster.run(2000);
  expect((await call(0, `GET ${accepted.headers.location}`)).json().state).toBe('succeeded');
  cluster.machine('host-2').crash();
  const page = await call(0, 'GET /v1/tasks');
  expect(page.json()).toMatchObject({ tasks: [], missing: [{ host: 'host-2' }] });
});

it('cancels a migration and a maintenance as tasks, through another host', async () => {
  const { cluster, call } = await servedCluster();
  await cluster.runWeb(vm);
  const slowly = { bandwidthBytesPerSecond: 2 ** 20 };
  const migration = (await call(0, 'POST /v1/vms/web/migrate', slowly)).headers['holdfast-task'];
  await call(1, `POST /v1/tasks/${String(migration)}/cancel`);
  await cluster.run(2000);
  expect((await call(1, `GET /v1/tasks/${String(migration)}`)).json()).toMatchObject({
    state: 'cancelled',
    error: { message: expect.stringContaining('was cancelled') },
  });
  expect(cluster.running('web')).toEqual(['host-1']);

  // Three hosts have no place for the data, so this would never end.
  const emptying = { on: true, evacuateData: true, force: true };
  const begun = await call(0, 'PUT /v1/hosts/host-3/maintenance', emptying);
  const task = `/v1/tasks/${String(begun.headers['holdfast-task'])}`;
  await cluster.run(1500);
  const running = { state: 'running', progress: { percent: 0 } };
  expect((await call(1, `GET ${task}`)).json()).toMatchObject(running);
  await call(1, `POST ${task}/cancel`);
  await cluster.run(1500);
  expect((await call(1, `GET ${task}`)).json().state).toBe('cancelled');
  expect((await call(1, 'GET /v1/hosts/host-3/maintenance')).json().on).toBe(false);
});
