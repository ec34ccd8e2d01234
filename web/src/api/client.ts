// Requests to the API of the host that served the page. Every failure is an `ApiError`.

import { signal } from '@preact/signals';
import type { ErrorReply } from '../../../src/schema/common.ts';
import { csrfHeader } from '../../../src/schema/protocol.ts';

export class ApiError extends Error {
  /** The HTTP status; 0 if the host did not answer. */
  readonly status: number;
  readonly code: string;
  readonly todo: string;

  constructor(status: number, { code, message, todo }: ErrorReply) {
    super(message);
    this.status = status;
    this.code = code;
    this.todo = todo;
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
  /** Sent as JSON, unless it is bytes. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** A path whose values are escaped: path`/v1/vms/${name}/why`. */
export function path(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map((value) => encodeURIComponent(value)));
}

/** Resolves with a successful response, whose body is unread. */
export async function send(
  method: string,
  url: string,
  { body, headers, signal }: RequestOptions = {},
): Promise<Response> {
  const isBytes = body instanceof Uint8Array;
  const type = isBytes ? 'application/octet-stream' : 'application/json';
  const response = await fetch(url, {
    method,
    headers: {
      ...(body === undefined ? {} : { 'content-type': type }),
      ...(method === 'GET' ? {} : { [csrfHeader]: csrfToken.peek() }),
      ...headers,
    },
    body: isBytes ? (body as Uint8Array<ArrayBuffer>) : (JSON.stringify(body) ?? null),
    signal: signal ?? null,
  }).catch(() => {
    throw noAnswer(method);
  });
  if (response.ok) return response;
  throw failure(response.status, await response.text().catch(() => ''));
}

function noAnswer(method: string): ApiError {
  const todo = method === 'GET' ? '' : 'The request may have been carried out. Check first.';
  return new ApiError(0, { code: 'unreachable', message: 'The host does not answer.', todo });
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

async function request<Reply>(method: string, url: string, options?: RequestOptions) {
  try {
    const response = await send(method, url, options);
    return (await response.json().catch(() => {
      throw noAnswer(method);
    })) as Reply;
  } finally {
    if (method !== 'GET' && !/\/(what-if|conversions)$/.test(url)) ownChanges.value++;
  }
}

const withBody =
  (method: string) =>
  <Reply = unknown>(url: string, body?: unknown, options?: RequestOptions) =>
    request<Reply>(method, url, { ...options, body });

export const api = {
  get: <Reply>(url: string, options?: RequestOptions) => request<Reply>('GET', url, options),
  delete: <Reply = unknown>(url: string) => request<Reply>('DELETE', url),
  post: withBody('POST'),
  put: withBody('PUT'),
  patch: withBody('PATCH'),
};
