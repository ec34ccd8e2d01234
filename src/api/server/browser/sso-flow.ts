// The cookie that ties a sign-in at the identity provider to one browser. It can be `SameSite=Strict`, because the
// provider redirects to a page of the web UI, and that page makes the request.

import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';

const name = '__Host-holdfast-sso';
const pattern = new RegExp(`(?:^|; *)${name}=([\\w-]{43})`);

/** The guard has checked `Origin`, and the provider accepts only registered redirect URIs. */
export function originOf({ headers }: FastifyRequest): string {
  return headers.origin ?? `https://${headers.host}`;
}

export function setFlowCookie(reply: FastifyReply, secret: string): void {
  reply.header(
    'set-cookie',
    `${name}=${secret}; Max-Age=600; Path=/; Secure; HttpOnly; SameSite=Strict`,
  );
}

export function flowOf(request: FastifyRequest): { origin: string; secret: string } {
  const secret = pattern.exec(request.headers.cookie ?? '')?.[1];
  if (secret !== undefined) return { origin: originOf(request), secret };
  const text = 'This sign-in took more than 10 minutes, or was begun in another browser';
  throw new HoldfastError('unauthenticated', text, { hint: 'Sign in again.' });
}
