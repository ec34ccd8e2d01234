// Who has made a request, and from where.

import { TLSSocket } from 'node:tls';
import type { FastifyRequest } from 'fastify';
import type { Caller, TokenInfo } from '../../../manager/access/tokens.ts';
import { HoldfastError } from '../../../model/errors.ts';

const tokens = new WeakMap<FastifyRequest, TokenInfo>();

const localSource = 'socket';

/** Whether the request came over the Unix socket, whose owner may do everything. One that a batch relays has its caller's source
 * as its address, which no real connection has. */
export function isLocal({ raw: { socket } }: FastifyRequest): boolean {
  return !(socket instanceof TLSSocket) && (socket.remoteAddress ?? localSource) === localSource;
}

/** The peer's own address. `X-Forwarded-For` is ignored, because any client can send it. */
export function sourceOf(request: FastifyRequest): string {
  if (isLocal(request)) return localSource;
  return request.raw.socket.remoteAddress?.replace(/^::ffff:/, '') ?? 'unknown';
}

export function setToken(request: FastifyRequest, token: TokenInfo): void {
  tokens.set(request, token);
}

export function tokenOf(request: FastifyRequest): TokenInfo | null {
  return tokens.get(request) ?? null;
}

/** Throws rather than take a remote request without a token for a local one. */
export function callerOf(request: FastifyRequest): Caller {
  const token = tokenOf(request);
  if (token !== null || isLocal(request)) return token;
  throw new HoldfastError('unauthenticated', 'This request needs a token');
}

export function isAdmin(request: FastifyRequest): boolean {
  return (callerOf(request)?.role ?? 'admin') === 'admin';
}
