// Users and tokens of a real cluster, and what they may read over HTTPS.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type RealCluster, until } from './real-cluster.ts';

const password = 'a long enough password';

/** Returns the tokens of a viewer, an operator and an admin, the admin's token for reading, and a revoked one. */
export async function createAccounts(api: ReturnType<RealCluster['api']>): Promise<string[]> {
  const issue = (user: string, more = {}) =>
    api.call('POST /v1/tokens', { body: { name: 'test', user, ...more } });
  const issued = [];
  for (const role of ['viewer', 'operator', 'admin'] as const) {
    await api.call('POST /v1/users', { body: { name: role, role, password } });
    issued.push(await issue(role));
  }
  const revoked = await issue('admin');
  await api.call('DELETE /v1/tokens/:id', { id: revoked.id });
  await api.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  return [...issued, await issue('admin', { role: 'viewer' }), revoked].map(({ token }) => token);
}

/** The status of each route for each token, and last for a new login of the operator. */
export async function accessOf(
  cluster: RealCluster,
  host: string,
  tokens: readonly string[],
  routes: readonly string[],
): Promise<unknown[][]> {
  const urlNow = async () => (await cluster.api(host).call('GET /v1/cluster/remote-access')).url;
  await until(`${host} serves HTTPS`, async () => (await urlNow()) !== null);
  const url = await urlNow();
  const tls = {
    ca: readFileSync(join(cluster.folder, host, 'ca.crt')),
    servername: host,
    agent: false,
  };
  async function send(route: string, headers: Record<string, string>, body?: object) {
    const sent = request(`${url}/v1/${route}`, { ...tls, headers, method: body ? 'POST' : 'GET' });
    const [reply] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
    return { status: reply.statusCode, text: await text(reply) };
  }
  const login = await send(
    'session',
    { 'content-type': 'application/json' },
    { user: 'operator', password },
  );
  const rows = [];
  for (const token of [...tokens, JSON.parse(login.text).token]) {
    const replies = routes.map((route) => send(route, { authorization: `Bearer ${token}` }));
    rows.push((await Promise.all(replies)).map(({ status }) => status));
  }
  return rows;
}
