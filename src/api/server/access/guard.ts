// Authenticates and authorises each request that comes over HTTPS, protocol upgrades included. A stream is checked again
// for as long as it is open.

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Access } from '../../../manager/access/access.ts';
import type { TokenInfo } from '../../../manager/access/tokens.ts';
import type { Manager } from '../../../manager/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { valueOr } from '../../../model/primitives/value-or.ts';
import { includesRole, type Role } from '../../../model/settings/access.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { Route } from '../../routes/route-list.ts';
import type { App } from '../app.ts';
import { assertIntended, assertSameOrigin, sessionCookie } from '../browser/cookie.ts';
import { assertCardPrivileges } from '../projects/card-privileges.ts';
import { checkRequest } from '../projects/request-checks.ts';
import { Scope, scopes } from '../projects/scope.ts';
import { turns } from '../turns.ts';
import { isLocal, setToken } from './callers.ts';
import { hostReach } from './host-reach.ts';
import { type MarkedField, markedFields } from './marked-fields.ts';

/** Requests in progress, streams included. A user may have as many power actions besides. */
export const maxRequestsPerUser = 128;
/** Expiry comes without a notification. */
const recheckMs = 1000;

interface OpenRequest {
  readonly reply: FastifyReply;
  readonly token: TokenInfo;
  readonly needed: Role;
  /** Its key in the counts of open requests. */
  readonly counter: string;
}

export function addGuard(
  app: App,
  access: Access,
  manager: Manager,
  publicUrl: () => string | null,
): { start(): void; close(): void } {
  const open = new Map<FastifyRequest, OpenRequest>();
  const countByUser = new Map<string, number>();

  function forget(request: FastifyRequest): void {
    const counter = open.get(request)?.counter;
    if (counter === undefined) return;
    open.delete(request);
    const count = (countByUser.get(counter) ?? 0) - 1;
    if (count > 0) countByUser.set(counter, count);
    else countByUser.delete(counter);
  }

  app.addHook('onRequest', async (request, reply) => {
    if (isLocal(request)) return;
    if (access.port() === null) throw new HoldfastError('stopped', 'Remote access is off');
    const needed = roleFor(request);
    if (needed !== 'anyone' || request.method === 'POST') assertSameOrigin(request, publicUrl());
    if (needed === 'anyone') return;
    const token = authorise({ access, manager }, request, needed);
    assertOpenToHttps(request);
    const isPower = request.routeOptions.config.route?.isPowerAction === true;
    const counter = isPower ? `${token.userId} power` : token.userId;
    const count = countByUser.get(counter) ?? 0;
    if (count >= maxRequestsPerUser) {
      const text = `User ${token.user} has ${maxRequestsPerUser} open requests and streams`;
      throw new HoldfastError('rate-limited', text, { hint: 'Close some of them.' });
    }
    open.set(request, { reply, token, needed, counter });
    countByUser.set(counter, count + 1);
    reply.raw.once('close', () => forget(request));
  });

  app.addHook('preHandler', async (request) => {
    if (isLocal(request) || request.is404) return;
    const needed = roleFor(request);
    if (needed === 'anyone') return;
    const fields = await inSlices(turns, markedFields(request));
    // The token is checked again: it may have been revoked while the body arrived.
    const { role } = authorise(
      { access, manager },
      request,
      needsAdmin(request, fields) ? 'admin' : needed,
      hostReach(fields),
    );
    const scope = scopes.get(request);
    if (scope !== undefined) await checkRequest(scope, request.method, fields);
    if (role !== 'admin') await inSlices(turns, assertCardPrivileges(manager.projects, fields));
  });

  app.addHook('onSend', async (request, reply) => {
    if (reply.statusCode === 401 && !isLocal(request)) reply.header('www-authenticate', 'Bearer');
  });

  function recheck(): void {
    for (const [request, { reply, token, needed }] of open) {
      const { socket } = request.raw;
      // A pipelined request whose turn never came gets no `close` event.
      if (socket.destroyed) forget(request);
      // A command that has begun runs to its end, so its caller may as well learn the result.
      if (request.method !== 'GET' && !reply.sent) continue;
      const now = access.port() === null ? null : access.tokens.valid(token.id);
      const isAllowed = now !== null && stillAdmits(request, now, needed);
      if (!isAllowed && !reply.raw.writableEnded) socket.destroy();
    }
  }

  let timer: NodeJS.Timeout | undefined;
  let unsubscribe: (() => void) | undefined;
  return {
    start() {
      timer = setInterval(recheck, recheckMs).unref();
      unsubscribe = access.onChange(recheck);
    },
    close() {
      clearInterval(timer);
      unsubscribe?.();
    },
  };
}

function authorise(
  { access, manager }: { readonly access: Access; readonly manager: Manager },
  request: FastifyRequest,
  needed: Role,
  reach: string | null = null,
): TokenInfo {
  const { cookie, secret } = credentialsOf(request);
  if (secret === undefined)
    throw new HoldfastError('unauthenticated', 'This request needs a token');
  const token = access.tokens.authenticate(secret);
  setToken(request, token);
  if (cookie !== null) assertIntended(request, cookie);
  if (reach === null ? admits(manager, request, token, needed) : token.role === 'admin')
    return token;
  const isClosed = reach !== null || !request.routeOptions.config.route?.members;
  const where = isClosed && token.projects.length > 0 ? ' for the cluster' : '';
  const text = `${reach ?? 'This request'} needs the role ${reach === null ? needed : 'admin'}${where}; you are ${token.user} with the role ${rolesText(token)}`;
  throw new HoldfastError('forbidden', text);
}

function credentialsOf(request: FastifyRequest) {
  const { authorization } = request.headers;
  const cookie = authorization === undefined ? sessionCookie(request) : null;
  return { cookie, secret: cookie ?? /^Bearer +(\S+)$/i.exec(authorization ?? '')?.[1] };
}

/** The id of the user whose valid token the request carries. It only chooses the request's place in the queue. */
export function claimedUser(access: Access, request: FastifyRequest): string | null {
  const { secret } = credentialsOf(request);
  return valueOr(
    () => (secret === undefined ? null : access.tokens.authenticate(secret).userId),
    null,
  ); // the guard says why, in the request's turn
}

function assertOpenToHttps(request: FastifyRequest): void {
  if (!request.routeOptions.config.route?.isLocalOnly) return;
  const hint = 'Run the command as root on the host.';
  throw new HoldfastError('forbidden', "This request needs a host's Unix socket", { hint });
}

function rolesText({ role, projects }: TokenInfo): string {
  const granted = projects.map((one) => `${one.role} in project ${one.project}`);
  if (granted.length === 0) return role;
  return [...(role === 'none' ? [] : [`${role} for the cluster`]), ...granted].join(', and ');
}

/** Gives the request a scope if only the caller's roles in projects admit it. */
function admits(
  manager: Manager,
  request: FastifyRequest,
  token: TokenInfo,
  needed: Role,
): boolean {
  scopes.delete(request);
  if (stillAdmits(request, token, needed)) return true;
  if (!request.routeOptions.config.route?.members) return false;
  const scope = new Scope(manager, token, needed);
  scopes.set(request, scope);
  return scope.isValid();
}

/** A request that began with a role for the cluster was neither checked nor filtered, so it ends with that role. */
function stillAdmits(request: FastifyRequest, token: TokenInfo, needed: Role): boolean {
  const scope = scopes.get(request);
  if (scope !== undefined) {
    scope.token = token;
    return scope.isValid();
  }
  const isOpen = request.is404 || request.routeOptions.config.route?.members === 'open';
  return includesRole(token.role, needed) || (isOpen && needed === 'viewer');
}

function needsAdmin({ routeOptions }: FastifyRequest, fields: readonly MarkedField[]): boolean {
  const { adminFor } = routeOptions.config.route ?? {};
  return fields.some(({ mark, name }) => mark === adminFor && name !== undefined);
}

/** Any user may learn that a path does not exist. A route from outside the table is for admins. */
function roleFor({ routeOptions: { url, config } }: FastifyRequest): Route['role'] {
  return url === undefined ? 'viewer' : (config.route?.role ?? 'admin');
}
