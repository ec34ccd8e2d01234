// Routes for browser sessions and login links. A session is an ordinary login whose token is in a cookie, where no
// script can read it.

import type { FastifyRequest } from 'fastify';
import type { Access } from '../../../manager/access/access.ts';
import type { IssuedToken, TokenInfo } from '../../../manager/access/tokens.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { type RevokedTokenReply, RevokedTokenSchema } from '../../../schema/access/access.ts';
import {
  type BrowserLoginRequest,
  BrowserLoginRequestSchema,
  type BrowserSessionReply,
  BrowserSessionSchema,
  type LoginLinkReply,
  LoginLinkRequestSchema,
  LoginLinkSchema,
} from '../../../schema/access/browser-session.ts';
import { loginFragment } from '../../../schema/protocol.ts';
import { callerOf, isLocal, setToken, sourceOf, tokenOf } from '../access/callers.ts';
import type { ListenerStatus } from '../access/https-listener.ts';
import type { App } from '../app.ts';
import { csrfTokenOf, sessionCookie, setSessionCookie } from './cookie.ts';

export interface SessionOptions {
  readonly host: string;
  readonly access: Access;
  /** Where the hosts serve HTTPS, if the cluster's port is `port`. */
  hostUrls(port: number): BrowserSessionReply['hosts'];
}

const path = '/v1/browser-session';

export function addBrowserSessionRoutes(app: App, options: SessionOptions): void {
  const { host, access } = options;
  function describe(info: TokenInfo, token: string): BrowserSessionReply {
    const { id, name, kind, user, userId, role, createdAt, expiresAt } = info;
    const port = access.port();
    return {
      id,
      name,
      kind,
      user,
      userId,
      role,
      createdAt,
      expiresAt,
      host,
      csrfToken: csrfTokenOf(token),
      hosts: port === null ? [] : options.hostUrls(port),
    };
  }
  app.post(
    path,
    {
      // The usual validation error would quote the password.
      attachValidation: true,
      bodyLimit: 4096,
      schema: {
        summary: 'Log a browser in for 12 hours, and set its cookie (status 201).',
        details:
          'With the cookie, every request other than a GET needs the header `X-CSRF-Token`, and a page of another origin is refused.',
        body: BrowserLoginRequestSchema,
        returns: BrowserSessionSchema,
      },
    },
    async (request, reply): Promise<BrowserSessionReply> => {
      if (isLocal(request)) throw noSession();
      const body = request.validationError === undefined ? request.body : {};
      const issued = await logIn(access, body, sourceOf(request));
      setToken(request, issued);
      setSessionCookie(reply.code(201), issued.token, issued.expiresAt - issued.createdAt);
      return describe(issued, issued.token);
    },
  );
  app.get(
    path,
    {
      schema: {
        summary: "Get the browser's user, role and CSRF token, and the URLs of all hosts.",
        returns: BrowserSessionSchema,
      },
    },
    (request): BrowserSessionReply => describe(...sessionOf(request)),
  );
  app.delete(
    path,
    { schema: { summary: 'Log the browser out on all hosts.', returns: RevokedTokenSchema } },
    (request, reply): Promise<RevokedTokenReply> => {
      const [info] = sessionOf(request);
      setSessionCookie(reply, '', 0);
      return access.tokens.revoke(info, info.id);
    },
  );
}

export function addLoginLinkRoute(
  app: App,
  { host, access }: SessionOptions,
  listener: () => Promise<ListenerStatus>,
): void {
  app.post(
    '/v1/login-links',
    {
      schema: {
        summary: 'Create a link that logs a browser in, once, within 5 minutes (status 201).',
        details: 'A caller who is not an admin must have logged in with a password.',
        body: LoginLinkRequestSchema,
        returns: LoginLinkSchema,
      },
    },
    async (request, reply): Promise<LoginLinkReply> => {
      const { url, problem } = await listener();
      if (url === null) throw notListening(host, problem);
      const link = await access.links.create(callerOf(request), request.body.user);
      const { user, userCreated, expiresAt } = link;
      reply.code(201);
      return {
        url: `${url}/${loginFragment}${link.secret}`,
        user: user.name,
        role: user.role,
        userCreated,
        expiresAt,
      };
    },
  );
}

function logIn(
  { logins, links }: Access,
  { user, password, link }: BrowserLoginRequest,
  source: string,
): Promise<IssuedToken> {
  if (link === undefined && user !== undefined && password !== undefined) {
    return logins.login(user, password, source);
  }
  if (link !== undefined && user === undefined && password === undefined) {
    return links.redeem(link, source);
  }
  const text = 'The request is invalid: expected the texts `user` and `password`, or `link`';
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
    todo: 'Other clients use `/v1/session`.',
  });
}

function notListening(host: string, problem: string | null): HoldfastError {
  if (problem !== null) {
    return new HoldfastError('conflict', `${host} cannot serve the web UI: ${problem}`, {
      todo: 'Use another host, or another port: `holdfast cluster remote-access on --port PORT`.',
    });
  }
  return new HoldfastError('conflict', 'The web UI is off, because remote access is off', {
    todo: 'Run `holdfast ui --enable` to open the HTTPS port on all hosts.',
  });
}
