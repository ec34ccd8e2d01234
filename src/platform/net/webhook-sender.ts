// The `WebhookSender` port over HTTP and HTTPS. It follows no redirect and reads no response body.

import type { WebhookSender } from '../../ports/notifications.ts';
import { HttpClient, isUntrusted } from '../http/client.ts';
import { createNameLookup } from './name-lookup.ts';

export function createWebhookSender(timeoutMs = 10_000): WebhookSender {
  // One lookup for each name at a time: a lookup that hangs occupies a thread that disk I/O needs too.
  const lookup = createNameLookup();
  return {
    async post(url, json) {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await new HttpClient(url, { lookup })
        .send({
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: Buffer.from(json),
          signal,
          beforeSend: (socket) => socket.unref(),
        })
        .catch(({ code, message }: NodeJS.ErrnoException) => {
          if (signal.aborted) throw new Error(`no response within ${timeoutMs / 1000} s`);
          // Other messages can quote the URL, which is a secret.
          if (isUntrusted(code) || code === 'ERR_PROXY_TUNNEL') throw new Error(message);
          throw new Error(`the request failed (${code ?? 'unknown error'})`);
        });
      return response.destroy().statusCode ?? 0;
    },
  };
}
