// Requests to the API of the host that served the page. Every failure is an `ApiError`.

import { signal } from '@preact/signals';
import {
  type ApiRequest,
  type CallArguments,
  type ReplyOf,
  requestOf,
} from '../../../src/api/routes/call.ts';
import { retryAfterMs, untilAdmitted } from '../../../src/api/routes/overload.ts';
import type { RouteKey } from '../../../src/api/routes/table.ts';
import { capitalised, inWords } from '../../../src/model/text/state-words.ts';
import type { ErrorReply } from '../../../src/schema/common.ts';
import { binaryType, csrfHeader } from '../../../src/schema/protocol.ts';

/** The API words the refusal of a key for those who write JSON. */
function messageOf({ code, message, details }: ErrorReply): string {
  if (code !== 'bad-request' || details?.kind !== 'invalid-field') return message;
  const key = details.path.findLast((step) => !/^\d+$/.test(step));
  return capitalised(key ? `${inWords(key)}: ${details.problem}` : details.problem);
}

export class ApiError extends Error {
  /** The HTTP status; 0 if the host did not answer. */
  readonly status: number;
  readonly code: string;
  readonly hint: string;
  readonly actions: NonNullable<ErrorReply['actions']>;
  readonly options: NonNullable<ErrorReply['options']>;
  readonly details: ErrorReply['details'];

  constructor(status: number, reply: ErrorReply) {
    const { code, todo, actions = [], options = [], details } = reply;
    super(messageOf(reply));
    this.options = options;
    this.status = status;
    this.code = code;
    this.hint = todo;
    this.actions = actions;
    this.details = details;
  }
}

export function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new ApiError(0, { code: 'internal', message, todo: '' });
}

export const csrfToken = signal('');
/** Counts the signs that the session has ended, or that its role has changed. */
export const doubtedSessions = signal(0);
/** Counts the changes that this page has asked for, so that views refresh after each. */
export const ownChanges = signal(0);

export interface RequestOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** The path of a page, with its values escaped: path`/vms/${name}`. */
export function path(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map((value) => encodeURIComponent(value)));
}

/** Resolves with a successful response, whose body is unread. A request's body is sent as JSON, unless it is bytes. */
export async function send(
  { method, path: url, body }: ApiRequest,
  { headers, signal }: RequestOptions = {},
): Promise<Response> {
  const isBytes = body instanceof Uint8Array || body instanceof Blob;
  const type = isBytes ? binaryType : 'application/json';
  const init = {
    method,
    headers: {
      ...(body === undefined ? {} : { 'content-type': type }),
      ...(method === 'GET' ? {} : { [csrfHeader]: csrfToken.peek() }),
      ...headers,
    },
    // Chromium copies an array several times, and once more as text for an attached debugger.
    body: isBytes ? new Blob([body as BlobPart]) : (JSON.stringify(body) ?? null),
    signal: signal ?? null,
  };
  const response = await untilAdmitted(
    () => fetch(url, init),
    (reply) => retryAfterMs(reply.status, reply.headers.get('retry-after')),
    (reply) => void reply.body?.cancel(),
  ).catch(() => {
    signal?.throwIfAborted();
    throw noAnswer(method);
  });
  if (response.ok) return response;
  throw failure(response.status, await response.text().catch(() => ''));
}

function noAnswer(method: string): ApiError {
  const hint = method === 'GET' ? '' : 'The request may have been carried out. Check first.';
  return new ApiError(0, { code: 'unreachable', message: 'The host does not answer.', todo: hint });
}

function failure(status: number, body: string): ApiError {
  if (status === 401 || status === 403) doubtedSessions.value++;
  try {
    const reply = JSON.parse(body) as ErrorReply;
    if (typeof reply.message === 'string') return new ApiError(status, reply);
  } catch {
    // A proxy's page is no JSON.
  }
  const message = `The host answered with status ${status}.`;
  return new ApiError(status, { code: 'internal', message, todo: '' });
}

const readOnlyPosts: readonly RouteKey[] = [
  'POST /v1/cluster/what-if',
  'POST /v1/cluster/update/plan',
  'POST /v1/network/plan',
  'POST /v1/conversions',
];

/** `call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'h2' } })` */
export async function call<Key extends RouteKey>(
  route: Key,
  ...rest: CallArguments<Key, RequestOptions>
): Promise<ReplyOf<Key>> {
  const request = requestOf(route, ...rest);
  const isDryRun = (request.body as { dryRun?: boolean } | undefined)?.dryRun === true;
  const isQuestion = request.method === 'GET' || readOnlyPosts.includes(route) || isDryRun;
  return (isQuestion ? replyTo : change)(request, rest[1]);
}

const changeListeners = new Set<(reply: unknown) => void>();

/** `listener` gets the reply to each change before its caller does. */
export function onChange(listener: (reply: unknown) => void): void {
  changeListeners.add(listener);
}

/** For a reply that has come in a stream. */
export function noteChange<Reply>(reply: Reply): Reply {
  for (const listener of changeListeners) listener(reply);
  return reply;
}

/** Sends a request that changes something. */
export async function change<Reply>(request: ApiRequest, options?: RequestOptions): Promise<Reply> {
  return noteChange(await replyTo<Reply>(request, options).finally(() => ownChanges.value++));
}

export async function replyTo<Reply>(
  request: ApiRequest,
  options?: RequestOptions,
): Promise<Reply> {
  const response = await send(request, options);
  return (await response.json().catch(() => {
    throw noAnswer(request.method);
  })) as Reply;
}

export function openWebSocket(request: ApiRequest): WebSocket {
  return new WebSocket(`wss://${location.host}${request.path}`);
}
