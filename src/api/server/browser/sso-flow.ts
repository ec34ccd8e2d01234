// The cookie that ties a sign-in at the identity provider to one browser. It can be `SameSite=Strict`, because the
// provider redirects to a page of the web UI, and that page makes the request.

import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import { cookieOf, setCookie } from './cookie.ts';

const name = '__Host-holdfast-sso';

/** The guard has checked `Origin`, and the provider accepts only registered redirect URIs. */
export function originOf({ headers }: FastifyRequest): string {
  return headers.origin ?? `https://${headers.host}`;
}

export function setFlowCookie(reply: FastifyReply, secret: string): void {
  setCookie(reply, name, secret, 600_000);
}

export function flowOf(request: FastifyRequest): { origin: string; secret: string } {
  const secret = cookieOf(request, name) ?? '';
  if (/^[\w-]{43}$/.test(secret)) return { origin: originOf(request), secret };
  const text = 'This sign-in took more than 10 minutes, or was begun in another browser';
  throw new HoldfastError('unauthenticated', text, { hint: 'Sign in again.' });
}
