// The `fetch` that `openid-client` uses for the identity provider.

import type { CustomFetch } from 'openid-client';
import { HttpClient, readBody } from '../http/client.ts';

const maxReplyBytes = 2 ** 20;

/** Follows no redirects. */
export function providerFetch(ca: string | null, signal: AbortSignal): CustomFetch {
  return async (url, { method, headers, body }) => {
    const form = body instanceof URLSearchParams ? Buffer.from(body.toString()) : undefined;
    const response = await new HttpClient(url, { ca }).send({
      method,
      headers,
      body: form,
      signal,
    });
    const reply = await readBody(response, maxReplyBytes);
    return new Response(reply.length === 0 ? null : reply, {
      status: response.statusCode ?? 500,
      headers: { 'content-type': response.headers['content-type'] ?? '' },
    });
  };
}
