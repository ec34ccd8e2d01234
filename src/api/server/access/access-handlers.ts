// Handlers for users, tokens, logins and the HTTPS port.

import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../manager/access/access.ts';
import type { TokenInfo } from '../../../manager/access/tokens.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { RemoteAccessReply } from '../../../schema/access/access.ts';
import type { accessRoutes } from '../../routes/access/access.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';
import { callerOf, setToken, sourceOf } from './callers.ts';
import type { ListenerStatus } from './https-listener.ts';

type HostListener = () => Promise<
  ListenerStatus & Pick<RemoteAccessReply, 'clusterUrl' | 'host' | 'revoked'>
>;

export function accessHandlers(
  access: Access,
  listener: HostListener,
): Handlers<typeof accessRoutes> {
  const { logins, tokens, users } = access;
  async function status(): Promise<RemoteAccessReply> {
    const port = access.port();
    return { enabled: port !== null, port, ...(await listener()) };
  }
  return {
    'GET /v1/cluster/remote-access': status,
    'PUT /v1/cluster/remote-access': async (request) => {
      const written = await access.setEnabled(
        request.body.enabled,
        request.body.port,
        conditionOf(request),
      );
      return { ...(await status()), ...written };
    },
    'POST /v1/session': async (request) => {
      const { user, password, ...proof } = request.body;
      const issued = await logins.login(user, password, sourceOf(request), proof);
      setToken(request, issued);
      return issued;
    },
    'GET /v1/session': (request) => ownToken(request),
    'DELETE /v1/session': (request) => {
      const token = ownToken(request);
      return tokens.revoke(token, token.id);
    },
    'PUT /v1/session/password': (request) =>
      logins.changePassword(ownToken(request), request.body, sourceOf(request)),
    'GET /v1/users': () => users.list(),
    'POST /v1/users': ({ body }) => users.create(body),
    'PUT /v1/users/:user/role': ({ params, body, user }) =>
      users.setRole(params.user, body.role, user !== null),
    'PUT /v1/users/:user/password': ({ params, body }) =>
      users.setPassword(params.user, body.password),
    'DELETE /v1/users/:user': ({ params, user }) => users.remove(params.user, user !== null),
    'GET /v1/tokens': (request) => tokens.list(callerOf(request)),
    'POST /v1/tokens': (request) => tokens.create(callerOf(request), request.body),
    'DELETE /v1/tokens/:id': (request) => tokens.revoke(callerOf(request), request.params.id),
  };
}

export function ownToken(request: FastifyRequest): TokenInfo {
  const caller = callerOf(request);
  if (caller !== null) return caller;
  throw new HoldfastError('bad-request', 'A request over the Unix socket has no user');
}
