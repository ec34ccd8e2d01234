// The type that the route table gives each handler.

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { TaskReply } from '../../schema/tasks.ts';
import type { ParamsOf, PartOf, ReplyOf } from '../routes/call.ts';
import type { Route } from '../routes/route-list.ts';
import type { RouteKey, Routes } from '../routes/table.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Absent if no route matches the request. */
    route?: Route;
  }
  interface FastifyRequest {
    /** The caller's name; null over the Unix socket. */
    readonly user: string | null;
  }
}

/** A handler for each route of a feature's table. */
export type Handlers<Table> = { readonly [Key in keyof Table & RouteKey]: Handler<Key> };

/** For handlers of several features. `bindRoutes` checks that no route is left without one. */
export type SomeHandlers = Partial<Handlers<Routes>>;

export type AnyHandler = (request: FastifyRequest, reply: FastifyReply) => unknown;

type Handler<Key extends RouteKey> = (
  request: FastifyRequest<{
    Params: ParamsOf<Key>;
    Querystring: PartOf<Key, 'query'>;
    Body: PartOf<Key, 'body'>;
  }>,
  reply: FastifyReply,
) => Returned<Key> | Promise<Returned<Key>>;

/** A handler sends a stream, and what is not JSON, by itself. */
type Returned<Key extends RouteKey> = Routes[Key] extends { reply: string } | { stream: string }
  ? unknown
  : (unknown extends ReplyOf<Key> ? void : ReplyOf<Key>) | EarlyReply<Routes[Key]>;

type EarlyReply<Definition> = Definition extends { supports: readonly (infer Supported)[] }
  ? 'respond-async' extends Supported
    ? TaskReply
    : never
  : never;
