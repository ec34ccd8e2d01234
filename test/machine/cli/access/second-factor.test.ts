// Second factors over HTTPS and from the command line.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TOTP } from 'otpauth';
import { expect, it } from 'vitest';
import { totp } from '../../../../src/platform/sign-in/totp.ts';
import { runCaptured } from '../run-cli.ts';
import { password, remoteHost } from './remote-host.ts';

async function withAdmin() {
  const host = await remoteHost();
  const first = await host.tokenOf('admin');
  const { secret } = await host.local.call('POST /v1/second-factor/secrets', {
    body: { account: 'a' },
  });
  /** The code of a minute later. */
  const nextCode = () => new TOTP({ secret }).generate({ timestamp: (host.time.ms += 60_000) });
  const logIn = async (proof = {}) =>
    (await host.call('POST /v1/session', null, { user: 'admin', password, ...proof })).body;
  const enrol = (more = {}) => logIn({ enrol: { secret, code: nextCode() }, ...more });
  const works = async (token = '') => (await host.call('GET /v1/vms', token)).status === 200;
  return { ...host, first, secret, nextCode, logIn, enrol, works };
}

it('accepts the test vector of RFC 6238 one step early or late', async () => {
  const at = (steps: number) =>
    totp.stepOf('GEZDGNBVGY3TQOJQ'.repeat(2), '081804', (1_111_111_109 + 30 * steps) * 1000);
  expect(await Promise.all([-2, -1, 0, 1, 2].map(at))).toEqual([
    null,
    37_037_036,
    37_037_036,
    37_037_036,
    null,
  ]);
});

it('needs a code once the enrolment is confirmed', async () => {
  const { logIn, enrol, nextCode, secret, works, first, events, local, settings, access } =
    await withAdmin();
  expect((await logIn({ enrol: { secret, code: 'éééééé' } }))['todo']).toContain(
    '2026-01-31 12:00 UTC',
  );
  expect((await enrol({ password: 'wrong' }))['code']).toBe('unauthenticated');
  expect(await works(first)).toBe(true);
  const code = nextCode();
  const { token, recoveryCodes } = await logIn({ enrol: { secret, code } });
  expect(events.at(-1)?.text).toContain('admin set up a second factor');
  expect([await works(first), await works(token)]).toEqual([false, true]);
  expect((await logIn({ code }))['message']).toContain('already used');
  await access.users.setPassword('admin', password);
  expect((await logIn())['code']).toBe('code-required');
  expect((await enrol())['code']).toBe('code-required');
  expect(await works((await logIn({ code: nextCode() }))['token'])).toBe(true);
  expect(JSON.stringify([events, await local.call('GET /v1/users')])).not.toContain(secret);
  expect(JSON.stringify([events, ...settings.all('secondFactor')])).not.toContain(
    recoveryCodes![0],
  );
  expect((await enrol({ code: recoveryCodes![0] }))['recoveryCodes']).toHaveLength(10);
  expect((await logIn({ code: recoveryCodes![1] }))['message']).toContain('wrong');
});

it('requires a second factor of all but tokens and root on a host', async () => {
  const { local, access, first, works, logIn, enrol, call, nextCode } = await withAdmin();
  const api = await access.tokens.create(null, { name: 't', user: 'admin' });
  const earlier = await access.links.create(api);
  await local.call('PUT /v1/second-factor', { body: { required: true } });
  expect([await works(first), await works(api.token)]).toEqual([false, true]);
  expect((await logIn({ code: '123456' }))['code']).toBe('enrolment-required');
  await expect(access.links.redeem(earlier.secret, 'a')).rejects.toThrow('expired');
  await expect(access.links.create(api)).rejects.toThrow('requires a second factor');
  const root = await access.links.redeem((await access.links.create(null)).secret, 'a');
  expect(await works(root.token)).toBe(true);

  const { token } = await enrol();
  const removal = await call('POST /v1/session/second-factor/remove', token!, {
    password,
    code: nextCode(),
  });
  expect(removal.status).toBe(409);
  await local.call('DELETE /v1/users/:user/second-factor', { user: 'admin' });
  expect((await logIn())['code']).toBe('enrolment-required');
  await access.factors.setRequired(false);
  expect([await works(first), await works(token)]).toEqual([false, false]);
});

it('takes codes on the command line', async () => {
  const { enrol, folder, url, fingerprint, nextCode } = await withAdmin();
  const { recoveryCodes } = await enrol();
  writeFileSync(join(folder, 'password'), password);
  const file = `--password-file ${folder}/password`;
  const run = (line: string) => runCaptured(line.split(' '), { env: { HOME: folder } });
  const login = `login ${url} --fingerprint ${fingerprint} --user admin ${file}`;
  expect((await run(login)).err).toContain('Give --code');
  expect((await run(`${login} --code ${recoveryCodes![3]}`)).status).toBe(0);
  expect((await run('second-factor status')).out).toContain('Recovery codes left: 9');
  expect((await run(`second-factor remove ${file} --code 1`)).err).toContain('code is wrong');
  expect((await run(`second-factor remove ${file} --code ${nextCode()}`)).status).toBe(0);
  expect((await run(login)).status).toBe(0);
});
