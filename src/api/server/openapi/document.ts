// Generates the OpenAPI document from the route table. @fastify/swagger reads the routes from an application of its own,
// which never listens, so the one that serves requests does not depend on it. Other work runs between the steps.

import { setImmediate as nextTurn } from 'node:timers/promises';
import swagger from '@fastify/swagger';
import fastify, { type FastifySchema } from 'fastify';
import type { TObject } from 'typebox';
import { version } from '../../../model/version.ts';
import { csrfHeader } from '../../../schema/protocol.ts';
import type { Route } from '../../routes/route-list.ts';
import { sessionCookieName } from '../browser/cookie.ts';
import { idempotencyKeyPattern } from '../conventions/headers.ts';
import { jsonSchema, namedSchemas } from './json-schema.ts';
import { operationId } from './operation-id.ts';
import { errorResponses, responsesOf } from './responses.ts';

const info = {
  title: 'Holdfast',
  version,
  description:
    'Any host answers for the part of the cluster that it can reach. Over HTTPS, an operation needs the role in its `x-role`, or a higher one: viewer, operator, admin. The Unix socket needs no token.',
  license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
};

const securitySchemes = {
  token: { type: 'http', scheme: 'bearer', description: 'An API token, or the token of a login.' },
  browserSession: {
    type: 'apiKey',
    in: 'cookie',
    name: sessionCookieName,
    description: `The session of the web UI. A change also needs the header \`${csrfHeader}\`.`,
  },
} as const;

const requestHeaders = {
  'if-match': ['If-Match', { description: 'Change only what still has this `ETag`.' }],
  'idempotency-key': [
    'Idempotency-Key',
    { description: 'A retry with the same key creates nothing.', pattern: idempotencyKeyPattern },
  ],
  'respond-async': [
    'Prefer',
    { description: 'Reply at once, with the task.', enum: ['respond-async'] },
  ],
} as const;

export async function openApiDocument(routes: readonly Route[]): Promise<object> {
  await nextTurn();
  const app = fastify({ exposeHeadRoutes: false });
  await app.register(swagger, {
    openapi: { openapi: '3.1.0', info, servers: [{ url: '/' }], components: { securitySchemes } },
    stripBasePath: false,
    transform: ({ url, route }) => ({ url, schema: (route.config as { own: FastifySchema }).own }),
  });
  for (const route of routes) {
    await nextTurn();
    // As a schema of this application it would be compiled.
    const config = { own: operationOf(route) };
    app.route({ method: route.method, url: route.url, config, handler() {} });
  }
  await app.ready();
  await nextTurn();
  const { components, paths, ...rest } = app.swagger() as Generated;
  await app.close();
  // The plugin cannot refer to shared responses, and takes every body for required.
  for (const route of routes) {
    await nextTurn();
    const operation = paths[route.url.replace(/:(\w+)/g, '{$1}')]?.[route.method.toLowerCase()];
    Object.assign(operation ?? {}, {
      ...requestBodyOf(route),
      responses: responsesOf(route),
    });
  }
  const shared = { schemas: namedSchemas(), responses: errorResponses() };
  return { ...rest, paths, components: { ...components, ...shared } };
}

interface Generated {
  readonly components: object;
  readonly paths: Readonly<Record<string, Readonly<Record<string, unknown>> | undefined>>;
}

function operationOf(route: Route): object {
  const { url, role, params, query } = route;
  const headers = Object.entries(requestHeaders)
    .filter(([convention]) => route.supports.some((one) => one === convention))
    .map(([, [name, header]]) => [name, { type: 'string', ...header }] as const);
  return {
    operationId: operationId(route),
    summary: route.summary,
    description: route.details,
    tags: [/^\/v1\/([\w-]+)/.exec(url)?.[1] ?? 'monitoring'],
    security: role === 'anyone' ? [] : [{ token: [] }, { browserSession: [] }],
    'x-role': role,
    ...(params && { params: jsonSchema(params, 'request') }),
    ...(query && { querystring: jsonSchema(query, 'request') }),
    headers: { type: 'object', properties: Object.fromEntries(headers) },
  };
}

function requestBodyOf(route: Route): object {
  const body: Partial<TObject> | undefined = route.body;
  if (body === undefined) return {};
  const content = { 'application/json': { schema: jsonSchema(body, 'request') } };
  return { requestBody: { required: (body.required?.length ?? 0) > 0, content } };
}
