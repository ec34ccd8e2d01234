// Leaves cloud-init user data, which often holds passwords and keys, out of every JSON reply to a viewer. So
// too the digest of the request that created a VM, against which guesses of the user data could be checked, and the
// commands and queries of service checks.

import type { FastifyInstance, FastifyRequest } from 'fastify';
import { tokenOf } from './callers.ts';

const secretKeys = ['userData', 'idempotency'];

/** The hook covers replies that are text. A route that sends JSON as bytes must call this itself. */
export function visibleJson(request: FastifyRequest, json: string): string {
  if (tokenOf(request)?.role !== 'viewer') return json;
  if (![...secretKeys, 'checks'].some((key) => json.includes(`"${key}":`))) return json;
  return JSON.stringify(JSON.parse(json), (key, value: unknown) => {
    if (key === 'checks' && Array.isArray(value)) return value.map(visibleCheck);
    return secretKeys.includes(key) ? undefined : value;
  });
}

function visibleCheck(check: unknown): unknown {
  return typeof check === 'string' ? check.replace(/^(exec:|http:[^?]*\?).*/, '$1(hidden)') : check;
}

export function hideSecretsFromViewers(app: Pick<FastifyInstance, 'addHook'>): void {
  app.addHook('onSend', async (request, reply, payload) => {
    const isJson = String(reply.getHeader('content-type')).includes('json');
    return isJson && typeof payload === 'string' ? visibleJson(request, payload) : payload;
  });
}
