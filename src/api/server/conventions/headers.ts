// The request headers `If-Match`, `Idempotency-Key` and `Prefer`. A route names in `supports` what it honours.

import { createHash } from 'node:crypto';
import type { FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import type { Idempotency } from '../../../model/vm/vm.ts';
import { callerOf } from '../access/callers.ts';

export const idempotencyKeyPattern = '^[!-~]{1,255}$';
const maxIfMatchLength = 1024;

/** A client that sends one of these relies on it, so a change that would ignore it is refused. */
export function assertHeadersSupported({ method, headers, routeOptions }: FastifyRequest): void {
  if (method === 'GET' || method === 'HEAD' || routeOptions.url === undefined) return;
  const supports = routeOptions.config.route?.supports ?? [];
  const names = { 'if-match': 'If-Match', 'idempotency-key': 'Idempotency-Key' } as const;
  for (const header of ['if-match', 'idempotency-key'] as const) {
    if (headers[header] === undefined || supports.includes(header)) continue;
    const text = `${method} ${routeOptions.url} does not support the header ${names[header]}`;
    throw new HoldfastError('bad-request', text);
  }
}

/** The entity tags of `If-Match`; null if it is absent or `*`. */
export function ifMatchOf({ headers }: FastifyRequest): string[] | null {
  const value = headers['if-match'];
  if (value === undefined || value === '*') return null;
  const tags = value.split(',').map((tag) => tag.trim());
  if (value.length <= maxIfMatchLength && tags.every((tag) => /^(W\/)?"[!#-~]*"$/.test(tag))) {
    return tags;
  }
  throw new HoldfastError('bad-request', 'If-Match must be an ETag, with its quotes');
}

/** Digests of the caller's key and of the request; null without the header. The order of keys in the body is
 * irrelevant. `salt` hides a body that has a secret. */
export function idempotencyOf(request: FastifyRequest, salt = ''): Idempotency | null {
  const key = request.headers['idempotency-key'];
  if (key === undefined) return null;
  if (typeof key !== 'string' || !new RegExp(idempotencyKeyPattern).test(key)) {
    const text = 'Idempotency-Key must be 1 to 255 printable ASCII characters without spaces';
    throw new HoldfastError('bad-request', text);
  }
  return {
    key: digest([callerOf(request)?.userId ?? null, key]),
    request: digest([salt, request.routeOptions.url, request.body]),
  };
}

export function prefersAsync({ headers }: FastifyRequest): boolean {
  return /(^|,)\s*respond-async\s*($|[,;])/i.test(String(headers['prefer'] ?? ''));
}

function digest(value: unknown): string {
  const text = JSON.stringify(value, (_key, part: unknown) =>
    typeof part === 'object' && part !== null && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
  return createHash('sha256').update(text).digest('hex').slice(0, 32);
}
