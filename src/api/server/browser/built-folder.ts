// Sends the files of a built folder to browsers. The build has put a `.gz` file beside each script and style sheet.

import { access } from 'node:fs/promises';
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { pipeline } from 'node:stream/promises';
import send from '@fastify/send';

export const index = '/index.html';

/** Resolves with false, and sends nothing, if the folder `root` has no such file. */
export async function sendFile(
  request: IncomingMessage,
  response: ServerResponse,
  root: string,
  path: string,
  policy: OutgoingHttpHeaders,
): Promise<boolean> {
  const encodings = String(request.headers['accept-encoding']);
  const isGzipped = /\.(js|css)$/.test(path) && /\bgzip\b(?!; *q=0(\.0*)?(,|$))/.test(encodings);
  const options = { root, index: false, acceptRanges: false, cacheControl: false };
  const file = await send(request, isGzipped ? `${path}.gz` : path, options);
  if (file.type !== 'file') return false;
  const headers = { ...file.headers, ...policy, vary: 'accept-encoding' };
  const gzipped = {
    'content-encoding': 'gzip',
    'Content-Type': `${send.mime.getType(path)}; charset=utf-8`,
  };
  response.writeHead(file.statusCode, isGzipped ? { ...headers, ...gzipped } : headers);
  // If the client has gone already, `pipeline` neither closes the file nor listens for its errors.
  await pipeline(file.stream, response).catch(() => file.stream.on('error', () => {}).destroy());
  return true;
}

export const isBuilt = (root: string): Promise<boolean> =>
  access(root + index).then(
    () => true,
    () => false,
  );

export function sendNotFound(response: ServerResponse, text = 'Not found.'): void {
  response.writeHead(404, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`);
}
