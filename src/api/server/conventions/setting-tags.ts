// `ETag` and `If-Match` for cluster settings. Settings have no quorum, so the comparison is with the answering host's
// copy. It is atomic with the write among the requests to this host, which take turns, but not with a change that
// another host has accepted and not yet passed on.

import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import { KeyedMutex } from '../../../model/primitives/mutex.ts';
import { entityTag } from '../../../model/vm/entity-tag.ts';
import type { Route } from '../../routes/route-list.ts';
import type { AnyHandler } from '../handlers.ts';
import { ifMatchOf } from './headers.ts';

export class SettingTags {
  readonly #readers = new Map<string, AnyHandler>();
  readonly #writes = new KeyedMutex<string>();

  wrap({ method, url }: Route, keys: readonly string[], handler: AnyHandler): AnyHandler {
    const isRead = method === 'GET';
    if (isRead) this.#readers.set(url, handler);
    const tagOf = (value: unknown) =>
      entityTag(keys.map((key) => (value as Record<string, unknown>)[key]));
    const answer = async (request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
      const expected = isRead ? null : ifMatchOf(request);
      if (expected !== null) {
        const current: unknown = await this.#readers.get(url)?.(request, reply);
        if (!expected.includes(tagOf(current))) {
          const text = 'The setting has changed since it was read';
          throw new HoldfastError('precondition-failed', text);
        }
      }
      const value: unknown = await handler(request, reply);
      reply.header('etag', tagOf(value));
      return value;
    };
    return (request, reply) =>
      isRead
        ? answer(request, reply)
        : this.#writes.run(JSON.stringify([url, request.params]), () => answer(request, reply));
  }
}
