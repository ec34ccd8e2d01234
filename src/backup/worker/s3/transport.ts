// One HTTP exchange, within the bandwidth limit. It fails if the server falls silent, and follows no redirect.

import * as http from 'node:http';
import * as https from 'node:https';
import type { OnReadOpts, Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import type { S3Settings } from '../../../model/backup/backup.ts';
import type { Throttle } from '../store/throttle.ts';

/** Each slice that the server takes is a sign of life. */
const sliceBytes = 128 * 1024;
const readBytes = 512 * 1024;

export interface Response {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

interface Limits {
  readonly silenceMs: number;
  readonly maxBytes: number;
  readonly scratch: Buffer | undefined;
  readonly throttle: Throttle;
}

export class Transport {
  /** Where the requests go. */
  readonly url: URL;
  readonly #protocol: Pick<typeof https, 'request'>;
  readonly #agent: http.Agent;

  constructor({ endpoint, caCertificate, virtualHost }: S3Settings, bucket: string) {
    this.url = new URL(virtualHost ? endpoint.replace('://', `://${bucket}.`) : endpoint);
    const protocol = this.url.protocol === 'https:' ? https : http;
    this.#protocol = protocol;
    this.#agent = new protocol.Agent({
      keepAlive: true,
      ca: caCertificate,
      onread: largeReads(),
    });
  }

  exchange(options: http.RequestOptions, body: Buffer, limits: Limits): Promise<Response> {
    const request = this.#protocol.request(this.url, { ...options, agent: this.#agent });
    let pauses = 0;
    const timer = setInterval(() => {
      const error = new Error(`no answer for ${limits.silenceMs / 1000} s`);
      if (pauses === 0) request.destroy(Object.assign(error, { code: 'ETIMEDOUT' }));
    }, limits.silenceMs);
    function pace(bytes: number): Promise<void> | undefined {
      timer.refresh();
      const wait = limits.throttle(bytes);
      if (wait !== undefined) pauses += 1;
      return wait?.then(() => {
        pauses -= 1;
        timer.refresh();
      });
    }
    return new Promise<Response>((resolve, reject) => {
      request.on('error', reject).on('response', (response) => {
        // From now on only `receive` ends the exchange, so that nothing writes to the scratch buffer afterwards.
        request.off('error', reject).on('error', (error) => response.destroy(error));
        receive(response, limits, pace).then(resolve, reject);
      });
      transmit(request, body, pace).catch(reject);
    }).finally(() => {
      clearInterval(timer);
      // A server may refuse before it has the whole body.
      if (!request.writableEnded) request.destroy();
    });
  }

  /** Fails the exchanges in progress. */
  disconnect(): void {
    this.#agent.destroy();
  }
}

async function transmit(request: http.ClientRequest, body: Buffer, pace: Throttle): Promise<void> {
  for (let at = 0; at < body.length && !request.destroyed; at += sliceBytes) {
    const slice = body.subarray(at, at + sliceBytes);
    await pace(slice.length);
    await new Promise((resolve) => request.write(slice, resolve));
  }
  request.end();
}

function receive(
  response: http.IncomingMessage,
  { maxBytes, scratch }: Limits,
  pace: Throttle,
): Promise<Response> {
  const { statusCode: status = 0, headers } = response;
  let body =
    scratch ?? Buffer.allocUnsafe(Math.min(maxBytes, Number(headers['content-length'] ?? 0)));
  let bytes = 0;
  // Events, because an async iterator over the pieces takes more CPU time.
  response.on('data', (piece: Buffer) => {
    const end = bytes + piece.length;
    if (response.destroyed) return;
    if (end > maxBytes) return void response.destroy(new RangeError('the reply is too long'));
    if (end > body.length) body = Buffer.concat([body], 2 * end);
    bytes += piece.copy(body, bytes);
    const paced = pace(piece.length);
    if (paced === undefined) return;
    response.pause();
    paced.then(
      () => response.resume(),
      (error: Error) => response.destroy(error),
    );
  });
  return finished(response).then(() => ({ status, headers, body: body.subarray(0, bytes) }));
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
