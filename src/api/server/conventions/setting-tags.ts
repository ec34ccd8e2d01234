// `ETag` and `If-Match` for cluster settings. The handler passes `conditionOf(request)` to the manager, which checks it
// in its turn to edit. So the comparison is atomic with the write, among all hosts that reach each other.

import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../../../model/errors.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import { entityTag } from '../../../model/vm/entity-tag.ts';
import type { Route } from '../../routes/route-list.ts';
import type { AnyHandler } from '../handlers.ts';
import { ifMatchOf } from './headers.ts';

const conditions = new WeakMap<FastifyRequest, Precondition>();

export function conditionOf(request: FastifyRequest): Precondition {
  return conditions.get(request);
}

export class SettingTags {
  readonly #readers = new Map<string, AnyHandler>();

  wrap({ method, url }: Route, keys: readonly string[], handler: AnyHandler): AnyHandler {
    const isRead = method === 'GET';
    if (isRead) this.#readers.set(url, handler);
    const tagOf = (value: unknown) =>
      entityTag(keys.map((key) => (value as Record<string, unknown>)[key]));
    return async (request: FastifyRequest, reply: FastifyReply): Promise<unknown> => {
      const expected = isRead ? null : ifMatchOf(request);
      if (expected !== null) {
        conditions.set(request, async () => {
          const current: unknown = await this.#readers.get(url)?.(request, reply);
          if (!expected.includes(tagOf(current))) {
            const text = 'The setting has changed since it was read';
            throw new HoldfastError('precondition-failed', text);
          }
        });
      }
      const value: unknown = await handler(request, reply);
      reply.header('etag', tagOf(value));
      return value;
    };
  }
}
