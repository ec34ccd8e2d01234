// Handlers for single sign-on and second factors.

import type { Access } from '../../../manager/access/access.ts';
import { ssoCallbackPath } from '../../../model/settings/sign-in.ts';
import type { SsoReply } from '../../../schema/access/sign-in.ts';
import type { signInRoutes } from '../../routes/access/sign-in.ts';
import { originOf, setFlowCookie } from '../browser/sso-flow.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';
import { ownToken } from './access-handlers.ts';
import { setToken, sourceOf } from './callers.ts';

/** `urls` are those at which the cluster serves the web UI. */
export function signInHandlers(
  { sso, ldap, factors, logins }: Access,
  urls: () => readonly string[],
): Handlers<typeof signInRoutes> {
  const status = (): SsoReply => ({
    provider: sso.describe(),
    redirectUris: urls().map((url) => new URL(ssoCallbackPath, url).href),
  });
  return {
    'GET /v1/login-methods': () => ({
      sso: sso.describe() !== null,
      ldap: ldap.setup.describe() !== null,
    }),
    'GET /v1/sso': status,
    'PATCH /v1/sso': async (request) => ({
      ...(await sso.configure(request.body, conditionOf(request))),
      ...status(),
    }),
    'DELETE /v1/sso': async (request) => ({
      ...(await sso.turnOff(conditionOf(request))),
      ...status(),
    }),
    'POST /v1/sso/browser-flows': async (request, reply) => {
      const { url, secret } = await sso.beginInBrowser(originOf(request), sourceOf(request));
      setFlowCookie(reply, secret);
      return { url };
    },
    'POST /v1/sso/device-flows': (request) => sso.beginOnDevice(sourceOf(request)),
    'POST /v1/sso/device-sessions': async (request) => {
      const answer = await sso.pollOnDevice(request.body.deviceCode, sourceOf(request));
      if (typeof answer === 'string') return { session: null, slowDown: answer === 'slowDown' };
      setToken(request, answer);
      return { session: answer, slowDown: false };
    },
    'GET /v1/second-factor': () => ({ required: factors.isRequired() }),
    'PUT /v1/second-factor': async ({ body }) => ({
      ...body,
      ...(await factors.setRequired(body.required)),
    }),
    'POST /v1/second-factor/secrets': ({ body }) => factors.propose(body.account),
    'GET /v1/session/second-factor': (request) => factors.describe(ownToken(request).userId),
    'POST /v1/session/second-factor/remove': (request) =>
      logins.removeSecondFactor(ownToken(request), request.body, sourceOf(request)),
    'DELETE /v1/users/:user/second-factor': ({ params }) => factors.reset(params.user),
  };
}
