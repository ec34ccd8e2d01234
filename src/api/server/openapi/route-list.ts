// The routes of an application, as they are added.

import type { FastifyInstance, FastifySchema } from 'fastify';

export interface Route {
  readonly method: string;
  /** The pattern, such as `/v1/vms/:vm`. */
  readonly url: string;
  readonly schema: FastifySchema;
}

const lists = new WeakMap<object, Route[]>();

export function recordRoutes(app: Pick<FastifyInstance, 'addHook'>): void {
  const routes: Route[] = [];
  lists.set(app, routes);
  app.addHook('onRoute', ({ method, url, schema = {} }) => {
    for (const one of [method].flat()) {
      if (one !== 'HEAD') routes.push({ method: one, url, schema: { ...schema } });
    }
  });
}

export function routesOf(app: object): readonly Route[] {
  return lists.get(app) ?? [];
}
