// The responses of a route in the OpenAPI document.

import type { FastifySchema } from 'fastify';
import { type ErrorCode, errorCatalogue } from '../../../model/errors.ts';
import { ErrorSchema } from '../../../schema/common.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import type { Requirement } from '../access/route-roles.ts';
import { httpStatus } from '../error-replies.ts';
import { type JsonSchema, jsonSchema } from './json-schema.ts';
import type { Route } from './route-list.ts';

const json = (schema: JsonSchema) => ({ 'application/json': { schema } });
const header = (description: string) => ({ description, schema: { type: 'string' } });

const errorNames = {
  400: 'BadRequest',
  401: 'Unauthenticated',
  403: 'Forbidden',
  404: 'NotFound',
  409: 'Conflict',
  412: 'PreconditionFailed',
  413: 'TooLarge',
  422: 'Unprocessable',
  429: 'RateLimited',
  503: 'Unavailable',
  504: 'OutcomeUnknown',
  default: 'OtherError',
} as const;

function errorText(status: string): string {
  if (status === '413') return 'The body is too large.';
  if (status === 'default') return 'Any other error.';
  const codes = (Object.keys(errorCatalogue) as ErrorCode[]).filter(
    (code) => String(httpStatus(code)) === status,
  );
  return codes.map((code) => `- \`${code}\`: ${errorCatalogue[code].meaning}`).join('\n');
}

export function errorResponses(): Record<string, object> {
  const content = json(jsonSchema(ErrorSchema, 'reply'));
  return Object.fromEntries(
    Object.entries(errorNames).map(([status, name]) => [
      name,
      { description: errorText(status), content },
    ]),
  );
}

export function responsesOf(route: Route, role: Requirement): Record<string, object> {
  const { method, schema } = route;
  const { summary = '', returns, supports = [] } = schema;
  const isChange = method !== 'GET';
  const applies: Partial<Record<string, boolean>> = {
    400: isChange || schema.querystring !== undefined || schema.params !== undefined,
    401: role !== 'anyone' || isChange,
    403: role !== 'anyone' || isChange,
    404: schema.params !== undefined,
    409: isChange,
    412: supports.includes('if-match'),
    413: schema.body !== undefined,
    422: supports.includes('idempotency-key'),
    429: role !== 'anyone' || isChange,
    504: isChange,
  };
  const errors = Object.entries(errorNames)
    .filter(([status]) => applies[status] ?? true)
    .map(([status, name]) => [status, { $ref: `#/components/responses/${name}` }] as const);
  if (typeof returns === 'string' && /^(status 101|a WebSocket)/.test(returns)) {
    return { 101: { description: returns }, ...Object.fromEntries(errors) };
  }
  const task = {
    description: 'With `Prefer: respond-async`: the task that has begun.',
    content: json(jsonSchema(TaskSchema, 'reply')),
  };
  return {
    ...(supports.includes('respond-async') ? { 202: task } : {}),
    [/\(status (2\d\d)\)/.exec(summary)?.[1] ?? 200]: {
      description: typeof returns === 'string' ? returns : 'Success.',
      headers: headersOf(route),
      content: contentOf(schema),
    },
    ...Object.fromEntries(errors),
  };
}

function headersOf({ method, schema: { supports = [], returns } }: Route): object {
  return {
    ...(supports.includes('etag') ? { ETag: header('For `If-Match`.') } : {}),
    ...(supports.includes('task') ? { 'Holdfast-Task': header('Id of the task.') } : {}),
    ...(method === 'GET' && Array.isArray(returns)
      ? { Link: header('With `limit`: the next page, as `rel="next"`, if there is one.') }
      : {}),
  };
}

function contentOf({ summary = '', details = '', returns }: FastifySchema): object {
  if (returns === undefined) return json({ type: 'object' });
  if (typeof returns === 'string') {
    if (returns.includes('OpenAPI')) return json({ type: 'object' });
    return { [/`(\w+\/[\w.+-]+)`/.exec(returns)?.[1] ?? 'text/plain']: {} };
  }
  if (Array.isArray(returns)) {
    return json({ type: 'array', items: jsonSchema(returns[0] as object, 'reply') });
  }
  const schema = jsonSchema(returns, 'reply');
  // OpenAPI 3.1 cannot describe the items of a stream.
  if (summary.includes('server-sent events'))
    return { 'text/event-stream': { 'x-item-schema': schema } };
  if (details.includes('lines of JSON'))
    return { 'application/x-ndjson': { 'x-first-item-schema': schema } };
  return json(schema);
}
