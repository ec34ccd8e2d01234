// `Idempotency-Key` for the creation of named things other than VMs. The answering host remembers its reply. Through
// another host a retry fails with `name-in-use`, once that host has the first one.

import { randomUUID } from 'node:crypto';
import type { RouteOptions } from 'fastify';
import { keyReused } from '../../../manager/vm/idempotency.ts';
import { idempotencyOf } from './headers.ts';

/** Tokens are not among them, because a host keeps no secret that it has issued. */
const paths = ['/v1/policies', '/v1/storages', '/v1/users', '/v1/webhooks'];
const maxReplies = 1000;
const keepMs = 24 * 3600 * 1000;

interface Remembered {
  readonly request: string;
  readonly atMs: number;
  readonly outcome: Promise<{ readonly status: number; readonly body: unknown }>;
}

export class Replays {
  readonly #salt = randomUUID();
  /** By key, oldest first. */
  readonly #replies = new Map<string, Remembered>();

  addTo(route: RouteOptions): void {
    const { method, url, handler } = route;
    if (method !== 'POST' || !paths.includes(url)) return;
    route.schema = { ...route.schema, supports: ['idempotency-key'] };
    route.handler = async (request, reply) => {
      const create = async (): Remembered['outcome'] => {
        const body: unknown = await handler.call(request.server, request, reply);
        return { status: reply.statusCode, body };
      };
      const isValid = request.validationError === undefined;
      const given = isValid ? idempotencyOf(request, this.#salt) : null;
      const { status, body } = await (given === null
        ? create()
        : this.#once(given.key, given.request, create));
      reply.code(status);
      return body;
    };
  }

  #once(key: string, request: string, create: () => Remembered['outcome']): Remembered['outcome'] {
    const nowMs = performance.now();
    const earlier = this.#replies.get(key);
    if (earlier !== undefined && nowMs - earlier.atMs < keepMs) {
      if (earlier.request !== request) throw keyReused();
      return earlier.outcome;
    }
    this.#replies.delete(key);
    const [oldest] = this.#replies.keys();
    if (oldest !== undefined && this.#replies.size >= maxReplies) this.#replies.delete(oldest);
    const outcome = create();
    this.#replies.set(key, { request, atMs: nowMs, outcome });
    outcome.catch(() => this.#replies.delete(key));
    return outcome;
  }
}
