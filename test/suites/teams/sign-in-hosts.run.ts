// Single sign-on and the second factor on real daemons.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { TOTP } from 'otpauth';
import { expect, it, onTestFinished } from 'vitest';
import { RealCluster } from '../../e2e/support/real-cluster.ts';
import { startProvider } from '../../support/sso/provider.ts';
import { visit } from '../../support/sso/visitor.ts';

/** Both hosts are asked under this name, as at the cluster's address. */
const host = 'cluster.invalid';

it('finishes a sign-in on another host, and keeps secrets out of support bundles', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  const provider = await startProvider([`https://${host}/sso/callback`]);
  onTestFinished(provider.close);
  await cluster.start(2);
  const [one, two] = [cluster.api('host-1'), cluster.api('host-2')];
  await one.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  await one.call('PATCH /v1/sso', { body: provider.settings });
  async function post(to: typeof one, path: string, body: object, cookie = '') {
    const { url } = await to.call('GET /v1/cluster/remote-access');
    const headers = { host, cookie, 'content-type': 'application/json' };
    const sent = request(url + path, { method: 'POST', headers, rejectUnauthorized: false });
    const [reply] = (await once(sent.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
    return { ...JSON.parse(await text(reply)), cookie: reply.headers['set-cookie']?.[0] };
  }

  const flow = await post(one, '/v1/sso/browser-flows', {});
  const callback = await visit(flow.url, provider.settings.ca, 'alice');
  expect(await post(two, '/v1/browser-session', { callback }, flow.cookie)).toMatchObject({
    role: 'admin',
  });
  expect(await one.call('GET /v1/tokens')).toMatchObject([{ user: 'sso:alice' }]);

  const ann = { user: 'ann', password: 'correct horse battery' };
  await one.call('POST /v1/users', {
    body: { name: 'ann', role: 'admin', password: ann.password },
  });
  const { secret } = await post(one, '/v1/second-factor/secrets', { account: 'ann' });
  const codeIn = (ms: number) => new TOTP({ secret }).generate({ timestamp: Date.now() + ms });
  await post(two, '/v1/session', { ...ann, enrol: { secret, code: codeIn(0) } });
  const login = { ...ann, code: codeIn(30_000) };
  expect((await post(one, '/v1/session', login)).user).toBe('ann');
  expect((await post(two, '/v1/session', login)).message).toContain('already used');

  const file = join(cluster.folder, 'bundle.tar.gz');
  await cluster.ask('host-1', 'support-bundle', file);
  const logs = ['host-1', 'host-2'].map((name) => readFileSync(cluster.log(name), 'utf8'));
  const written = gunzipSync(readFileSync(file)).toString() + logs.join('');
  expect(written).toContain('configured single sign-on');
  for (const hidden of [provider.settings.clientSecret, secret])
    expect(written).not.toContain(hidden);
});
