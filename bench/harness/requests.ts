// Requests to a daemon without the API's client, which would parse, retry and page.

import type { ClientRequest } from 'node:http';
import { request as plainRequest } from 'node:http';
import { type RequestOptions, request as secureRequest } from 'node:https';
import type { Route } from '../../src/api/routes/route-list.ts';

export interface RouteInput {
  readonly params: Record<string, unknown>;
  readonly query: Record<string, unknown>;
  readonly body?: unknown;
}

/** `caller`: a socket, or an HTTPS port with a token. Each request has a connection of its own. */
export function sendRequest(
  { method, url }: Route,
  { params, query, body }: RouteInput,
  caller: RequestOptions,
): ClientRequest {
  const path = url.replace(/:(\w+)/g, (_, key: string) => encodeURIComponent(String(params[key])));
  const search = new URLSearchParams(query as Record<string, string>).toString();
  const headers = {
    ...(caller.headers as object),
    ...(body ? { 'content-type': 'application/json' } : {}),
  };
  const options = { ...caller, method, path: `${path}?${search}`, headers, agent: false };
  const request = (caller.socketPath ? plainRequest : secureRequest)(options);
  return request.end(body === undefined ? undefined : JSON.stringify(body));
}
