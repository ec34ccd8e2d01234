// Stands between the worker and the server, so that a test can delay or fail each request.

import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { cleanUp } from '../../support/clean-up.ts';
import type { TestBucket } from './minio.ts';

/** A number is the status of a refusal. With `lose reply`, the server has carried out the request. `late error`
 * is a failure with the status 200. `rot` changes the data of the reply. */
export type Fault = number | 'late error' | 'lose reply' | 'cut reply' | 'rot' | undefined;

/** Returns the same repository behind the proxy. `aheadMs` is added to the server's time. */
export async function proxied(
  at: TestBucket['at'],
  before: (incoming: IncomingMessage) => Fault | Promise<Fault>,
  aheadMs = 0,
): Promise<TestBucket['at']> {
  const server = createServer((incoming, outgoing) => {
    function forward(fault: Fault): void {
      if (typeof fault === 'number') return void outgoing.writeHead(fault).end();
      if (fault === 'late error')
        return void outgoing.end(
          ' \n<?xml version="1.0"?><Error><Code>InternalError</Code></Error>',
        );
      const { method, headers, url: path } = incoming;
      const upstream = request(at.s3.endpoint, { method, headers, path }, (reply) => {
        const date = new Date(Date.now() + aheadMs).toUTCString();
        outgoing.writeHead(reply.statusCode ?? 500, { ...reply.headers, date });
        if (fault === undefined) return void pipeline(reply, outgoing, () => {});
        if (fault === 'rot')
          return void pipeline(
            reply.map((data: Buffer) => data.reverse()),
            outgoing,
            () => {},
          );
        if (fault === 'cut reply') outgoing.flushHeaders();
        reply.resume().on('end', () => outgoing.destroy());
      });
      incoming.pipe(upstream).on('error', () => outgoing.destroy());
      incoming.on('error', () => upstream.destroy());
    }
    void Promise.resolve(before(incoming)).then(forward);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanUp(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { ...at, s3: { ...at.s3, endpoint } };
}

/** Returns the same repository behind a proxy that terminates TLS. */
export async function behindTls(
  at: TestBucket['at'],
  options: TlsOptions,
): Promise<TestBucket['at']> {
  const { hostname, port } = new URL(at.s3.endpoint);
  const server = createTlsServer(options, (socket) => {
    pipeline(socket, connect(Number(port), hostname), socket, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanUp(() => void server.close());
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { ...at, s3: { ...at.s3, endpoint } };
}
