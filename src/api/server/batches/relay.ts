// Makes further requests in the name of a caller, who may have disconnected by then. They pass through the whole application, so each
// is queued, authorised, checked and audited as if the caller had sent it. They fail once the caller's token has ended.

import type { FastifyRequest, InjectOptions } from 'fastify';
import { errorFrom } from '../../../model/errors.ts';
import { csrfHeader } from '../../../schema/protocol.ts';
import type { ApiRequest } from '../../routes/call.ts';
import { retryAfterMs, untilAdmitted } from '../../routes/overload.ts';
import { sourceOf } from '../access/callers.ts';

/** Resolves with the reply, and rejects with its error. Not for a GET, whose connection the guard may have to close. */
export type Relay = (sent: ApiRequest) => Promise<unknown>;

const credentialHeaders = ['authorization', 'cookie', csrfHeader];

export function relayFor(request: FastifyRequest): Relay {
  const { server } = request;
  const remoteAddress = sourceOf(request);
  const headers = Object.fromEntries(
    Object.entries(request.headers).filter(([name]) => credentialHeaders.includes(name)),
  );
  return async ({ method, path: url, body: payload }) => {
    // Validating these options would compile a schema.
    const options = { method, url, payload, headers, remoteAddress, validate: false };
    const reply = await untilAdmitted(
      () => server.inject(options as InjectOptions),
      (one) => retryAfterMs(one.statusCode, one.headers['retry-after']),
    );
    if (reply.statusCode >= 400) throw errorFrom(reply.json());
    return reply.json<unknown>();
  };
}
