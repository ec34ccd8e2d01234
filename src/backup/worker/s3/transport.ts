// The connections to an S3 server.

import type { OnReadOpts, Socket } from 'node:net';
import type { S3Settings } from '../../../model/backup/backup.ts';
import { HttpClient } from '../../../platform/http/client.ts';

const readBytes = 512 * 1024;

export function transportTo(settings: S3Settings, bucket: string): HttpClient {
  const { endpoint, caCertificate: ca, virtualHost } = settings;
  const url = virtualHost ? endpoint.replace('://', `://${bucket}.`) : endpoint;
  return new HttpClient(url, { keepAlive: true, ca, onread: largeReads() });
}

/** Node reads a socket in pieces of 64 KiB, each into a new buffer. This reads larger ones into one buffer, from which the
 * HTTP parser copies what it keeps before the next read. */
function largeReads(): OnReadOpts {
  return {
    buffer: Buffer.allocUnsafe(readBytes),
    callback(this: Socket, bytes, buffer) {
      this.emit('data', buffer.subarray(0, bytes));
      return true;
    },
  };
}
