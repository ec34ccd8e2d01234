// The `WebhookSender` port over HTTP and HTTPS. It follows no redirect and reads no response body.

import * as http from 'node:http';
import type { WebhookSender } from '../../ports/notifications.ts';
import { createNameLookup } from './name-lookup.ts';

export function createWebhookSender(timeoutMs = 10_000): WebhookSender {
  // One lookup for each name at a time: a lookup that hangs occupies a thread that disk I/O needs too.
  const lookup = createNameLookup();
  return {
    async post(url, json) {
      const { request } = /^https:/i.test(url) ? await import('node:https') : http;
      const signal = AbortSignal.timeout(timeoutMs);
      const headers = { 'content-type': 'application/json', 'user-agent': 'holdfast' };
      const status = new Promise<number>((resolve, reject) => {
        request(url, { method: 'POST', headers, agent: false, lookup, signal }, (response) => {
          resolve(response.statusCode ?? 0);
          response.destroy();
        })
          .on('socket', (socket) => socket.unref())
          .on('error', reject)
          .end(json);
      });
      return status.catch(({ code }: NodeJS.ErrnoException) => {
        if (signal.aborted) throw new Error(`no response within ${timeoutMs / 1000} s`);
        throw new Error(`the request failed (${code ?? 'unknown error'})`);
      });
    },
  };
}
