// A `fetch` for the identity provider. Node's own cannot trust a private CA for one server, or limit a reply's size.

import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import type { CustomFetch } from 'openid-client';

const maxReplyBytes = 2 ** 20;

/** Follows no redirects. */
export function providerFetch(ca: string | null, signal: AbortSignal): CustomFetch {
  return async (url, { method, headers, body }) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url, { method, headers, signal, agent: false, ...(ca !== null && { ca }) }, resolve)
        .on('error', reject)
        .end(body instanceof URLSearchParams ? body.toString() : undefined);
    });
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > maxReplyBytes) throw new Error('its reply is larger than 1 MiB');
      chunks.push(chunk);
    }
    return new Response(bytes === 0 ? null : Buffer.concat(chunks), {
      status: response.statusCode ?? 500,
      headers: { 'content-type': response.headers['content-type'] ?? '' },
    });
  };
}
