// The beginning of a reply that is a file.

import type { ServerResponse } from 'node:http';
import type { FastifyReply } from 'fastify';
import { binaryType } from '../../../schema/protocol.ts';

/** A client that stops reading must not keep its source open for ever. */
const stallMs = 600_000;

/** Takes the reply over. */
export function beginDownload(
  reply: FastifyReply,
  name: string,
  sizeBytes: number | null = null,
): ServerResponse {
  const { raw } = reply.hijack();
  // A source that is silent has its own time limit.
  raw.setTimeout(stallMs, () => raw.writableLength > 0 && raw.destroy());
  // A guest's file must never become a page of this origin.
  return raw.writeHead(200, {
    'content-type': binaryType,
    'content-disposition': `attachment; filename*=UTF-8''${percentEncoded(name)}`,
    'content-security-policy': "default-src 'none'",
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-store',
    ...(sizeBytes !== null && { 'content-length': sizeBytes }),
  });
}

/** As RFC 8187 asks. */
function percentEncoded(name: string): string {
  return encodeURIComponent(name).replaceAll(
    /['()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16)}`,
  );
}
