// The responses of a route in the OpenAPI document.

import { type ErrorCode, errorCatalogue } from '../../../model/errors.ts';
import { ErrorSchema } from '../../../schema/common.ts';
import { TaskSchema } from '../../../schema/tasks.ts';
import type { Route } from '../../routes/route-list.ts';
import { httpStatus } from '../error-replies.ts';
import { type JsonSchema, jsonSchema } from './json-schema.ts';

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
  const headers = { 'Retry-After': header('Seconds to wait, if the host has shed the request.') };
  return Object.fromEntries(
    Object.entries(errorNames).map(([status, name]) => [
      name,
      { description: errorText(status), ...(status === '429' && { headers }), content },
    ]),
  );
}

export function responsesOf(route: Route): Record<string, object> {
  const { method, role, params, query, body, status: success = 200, reply, supports } = route;
  const isChange = method !== 'GET';
  const applies: Partial<Record<string, boolean>> = {
    400: isChange || query !== undefined || params !== undefined,
    401: role !== 'anyone' || isChange,
    403: role !== 'anyone' || isChange,
    404: params !== undefined,
    409: isChange,
    412: supports.includes('if-match'),
    413: body !== undefined,
    422: supports.includes('idempotency-key'),
    504: isChange,
  };
  const errors = Object.entries(errorNames)
    .filter(([status]) => applies[status] ?? true)
    .map(([status, name]) => [status, { $ref: `#/components/responses/${name}` }] as const);
  if (route.isUpgrade) return { 101: { description: reply }, ...Object.fromEntries(errors) };
  const task = {
    description: 'With `Prefer: respond-async`: the task that has begun.',
    content: json(jsonSchema(TaskSchema, 'reply')),
  };
  return {
    ...(supports.includes('respond-async') ? { 202: task } : {}),
    [success]: {
      description: typeof reply === 'string' ? reply : 'Success.',
      headers: headersOf(route),
      content: contentOf(route),
    },
    ...Object.fromEntries(errors),
  };
}

function headersOf({ supports, isPaged }: Route): object {
  return {
    ...(supports.includes('etag') ? { ETag: header('For `If-Match`.') } : {}),
    ...(supports.includes('task') ? { 'Holdfast-Task': header('Id of the task.') } : {}),
    ...(isPaged
      ? { Link: header('With `limit`: the next page, as `rel="next"`, if there is one.') }
      : {}),
  };
}

function contentOf({ reply, stream }: Route): object {
  if (reply === undefined) return json({ type: 'object' });
  if (typeof reply === 'string') {
    if (reply.includes('OpenAPI')) return json({ type: 'object' });
    return { [/`(\w+\/[\w.+-]+)`/.exec(reply)?.[1] ?? 'text/plain']: {} };
  }
  if (Array.isArray(reply)) {
    return json({ type: 'array', items: jsonSchema(reply[0] as object, 'reply') });
  }
  const schema = jsonSchema(reply, 'reply');
  // OpenAPI 3.1 cannot describe the items of a stream.
  if (stream === 'events') return { 'text/event-stream': { 'x-item-schema': schema } };
  if (stream === 'lines') return { 'application/x-ndjson': { 'x-first-item-schema': schema } };
  return json(schema);
}
