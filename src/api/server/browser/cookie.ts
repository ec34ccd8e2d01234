// The cookie of a browser session, and its protection against cross-site requests. The cookie holds the token of a
// login. `SameSite` alone is not enough, because other ports of the host and sibling domains count as the same site.

import { createHash, timingSafeEqual } from 'node:crypto';
import { parseCookie, stringifySetCookie } from 'cookie';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import { csrfHeader } from '../../../schema/protocol.ts';

/** The prefix makes browsers refuse a cookie of this name from a sibling domain, or over plain HTTP. */
export const sessionCookieName = '__Host-holdfast';

export function cookieOf({ headers }: FastifyRequest, name: string): string | null {
  return parseCookie(headers.cookie ?? '')[name] || null;
}

/** A lifetime of 0 deletes the cookie. */
export function setCookie(
  reply: FastifyReply,
  name: string,
  value: string,
  lifetimeMs: number,
): void {
  const limits = { path: '/', secure: true, httpOnly: true, sameSite: 'strict' } as const;
  const maxAge = Math.floor(lifetimeMs / 1000);
  reply.header('set-cookie', stringifySetCookie({ name, value, maxAge, ...limits }));
}

export const sessionCookie = (request: FastifyRequest): string | null =>
  cookieOf(request, sessionCookieName);

/** Derived from the token, so that every host knows it. It does not reveal the token. */
export function csrfTokenOf(token: string): string {
  return createHash('sha256').update(`csrf ${token}`).digest('base64url');
}

/** Refuses a request that a page of another origin has caused. `publicUrl` is the host's URL behind a proxy. */
export function assertSameOrigin({ headers }: FastifyRequest, publicUrl: string | null): void {
  const { origin, host, 'sec-fetch-site': site } = headers;
  const isOwn = origin === undefined || origin === `https://${host}` || origin === publicUrl;
  if (isOwn && site !== 'same-site' && site !== 'cross-site') return;
  throw new HoldfastError('forbidden', 'This request comes from a page of another origin', {
    hint: 'Behind a proxy, set `api.url` in the configuration of the host.',
  });
}

/** A change needs the CSRF token. A WebSocket cannot send headers of its own, but always names its origin. */
export function assertIntended({ method, headers }: FastifyRequest, token: string): void {
  if (headers.upgrade !== undefined && headers.origin === undefined) {
    throw new HoldfastError('forbidden', 'A WebSocket with a cookie needs an Origin', { hint: '' });
  }
  if (method === 'GET' || method === 'HEAD') return;
  const given = Buffer.from(String(headers[csrfHeader] ?? ''));
  const expected = Buffer.from(csrfTokenOf(token));
  if (given.length === expected.length && timingSafeEqual(given, expected)) return;
  throw new HoldfastError('forbidden', 'The CSRF token is missing or of another session', {
    hint: 'Reload the page.',
  });
}
