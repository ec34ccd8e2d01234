// An HTTP server on loopback that ends with the test.

import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** `files` are by name. Returns the server's URL, without a slash at its end. */
export async function webServer(
  files: Readonly<Record<string, string | Uint8Array | RequestListener>>,
): Promise<string> {
  const server = createServer((request, response) => {
    const file = files[(request.url ?? '').slice(1).replace(/\?.*/, '')];
    if (typeof file === 'function') return file(request, response);
    response.statusCode = file === undefined ? 404 : 200;
    response.end(file);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}
