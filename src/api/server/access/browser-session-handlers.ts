// Handlers for browser sessions and login links.

import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../manager/access/access.ts';
import type { Login } from '../../../manager/access/logins.ts';
import type { TokenInfo } from '../../../manager/access/tokens.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type {
  BrowserLoginRequest,
  BrowserSessionReply,
} from '../../../schema/access/browser-session.ts';
import { loginFragment } from '../../../schema/protocol.ts';
import type { browserSessionRoutes } from '../../routes/access/browser-session.ts';
import { csrfTokenOf, sessionCookie, sessionCookieName, setCookie } from '../browser/cookie.ts';
import { flowOf } from '../browser/sso-flow.ts';
import type { Handlers } from '../handlers.ts';
import { callerOf, isLocal, setToken, sourceOf, tokenOf } from './callers.ts';
import type { ListenerStatus } from './https-listener.ts';

export interface SessionOptions {
  readonly host: string;
  readonly access: Access;
  /** Where the hosts serve HTTPS, if the cluster's port is `port`. */
  hostUrls(port: number): BrowserSessionReply['hosts'];
}

export function browserSessionHandlers(
  options: SessionOptions,
  listener: () => Promise<ListenerStatus>,
): Handlers<typeof browserSessionRoutes> {
  const { host, access } = options;
  function describe(info: TokenInfo, token: string): BrowserSessionReply {
    const { id, name, kind, user, userId, role, groups, projects, createdAt, expiresAt } = info;
    const port = access.port();
    return {
      id,
      name,
      kind,
      user,
      userId,
      role,
      groups,
      projects,
      createdAt,
      expiresAt,
      host,
      csrfToken: csrfTokenOf(token),
      hosts: port === null ? [] : options.hostUrls(port),
    };
  }
  return {
    'POST /v1/browser-session': async (request, reply) => {
      if (isLocal(request)) throw noSession();
      const issued = await logIn(access, request.body, request);
      setToken(request, issued);
      setCookie(reply, sessionCookieName, issued.token, issued.expiresAt - issued.createdAt);
      const { recoveryCodes } = issued;
      return { ...describe(issued, issued.token), ...(recoveryCodes && { recoveryCodes }) };
    },
    'GET /v1/browser-session': (request) => describe(...sessionOf(request)),
    'DELETE /v1/browser-session': (request, reply) => {
      const [info] = sessionOf(request);
      setCookie(reply, sessionCookieName, '', 0);
      return access.tokens.revoke(info, info.id);
    },
    'POST /v1/login-links': async (request) => {
      const { url, problem } = await listener();
      if (url === null) throw notListening(host, problem);
      const link = await access.links.create(callerOf(request), request.body.user);
      const { user, userCreated, expiresAt } = link;
      return {
        url: `${url}/${loginFragment}${link.secret}`,
        user: user.name,
        role: user.role,
        userCreated,
        expiresAt,
      };
    },
  };
}

function logIn(
  { logins, links, sso }: Access,
  { user, password, link, callback, ...proof }: BrowserLoginRequest,
  request: FastifyRequest,
): Promise<Login> {
  const source = sourceOf(request);
  if (callback !== undefined && (link ?? user ?? password) === undefined) {
    return sso.finishInBrowser(flowOf(request), callback, source);
  }
  if (link === undefined && user !== undefined && password !== undefined) {
    return logins.login(user, password, source, proof);
  }
  if (link !== undefined && user === undefined && password === undefined) {
    return links.redeem(link, source);
  }
  const text =
    'The request is invalid: expected the texts `user` and `password`, or `link`, or `callback`';
  throw new HoldfastError('bad-request', text);
}

function sessionOf(request: FastifyRequest): [TokenInfo, string] {
  const info = tokenOf(request);
  const cookie = sessionCookie(request);
  const isByCookie = request.headers.authorization === undefined;
  if (info === null || cookie === null || !isByCookie) throw noSession();
  return [info, cookie];
}

function noSession(): HoldfastError {
  return new HoldfastError('bad-request', 'A browser session needs HTTPS and a cookie', {
    hint: 'Other clients use `/v1/session`.',
  });
}

function notListening(host: string, problem: string | null): HoldfastError {
  if (problem !== null) {
    return new HoldfastError('conflict', `${host} cannot serve the web UI: ${problem}`, {
      hint: 'Use another host, or another port: `holdfast cluster remote-access on --port PORT`.',
    });
  }
  return new HoldfastError('conflict', 'The web UI is off, because remote access is off', {
    hint: 'Run `holdfast ui --enable` to open the HTTPS port on all hosts.',
  });
}
