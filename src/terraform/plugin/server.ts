// Serves the provider as a plugin: gRPC with mutual TLS on a Unix socket, which one line on standard output announces.

import { KeyObject, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type handleUnaryCall, Server, ServerCredentials } from '@grpc/grpc-js';
import type { X509Certificate } from '@peculiar/x509';
import { controllerService, type Handlers, providerService } from './messages.ts';

interface Parent {
  /** PEM. Only its holder may connect. */
  readonly certificate: string;
  readonly print: (line: string) => void;
  /** Aborted if Terraform has ended without a shutdown. */
  readonly gone: AbortSignal;
}

/** Resolves when Terraform no longer needs the plugin. */
export async function servePlugin(handlers: Handlers, parent: Parent): Promise<void> {
  const server = new Server({ 'grpc.max_receive_message_length': -1, 'grpc.enable_channelz': 0 });
  const shutdown = new AbortController();
  const ended = Promise.race([once(shutdown.signal, 'abort'), once(parent.gone, 'abort')]);
  const calls = Object.entries(handlers).map(([name, handler]) => [name, unary(handler)]);
  server.addService(providerService, Object.fromEntries(calls));
  server.addService(controllerService, {
    Shutdown: unary(() => {
      setImmediate(() => shutdown.abort()); // after the reply
      return {};
    }),
  });
  const { certificate, key } = await selfSigned();
  const own = { cert_chain: Buffer.from(certificate.toString('pem')), private_key: key };
  const credentials = ServerCredentials.createSsl(Buffer.from(parent.certificate), [own], true);
  await using folder = await mkdtempDisposable(join(tmpdir(), 'holdfast-'));
  try {
    const socket = join(folder.path, 'plugin');
    await promisify(server.bindAsync.bind(server))(`unix:${socket}`, credentials);
    parent.print(`1|6|unix|${socket}|grpc|${certificate.toString('base64').replace(/=+$/, '')}\n`);
    await ended;
  } finally {
    server.forceShutdown();
  }
}

function unary(handler: (request: never) => object): handleUnaryCall<unknown, object> {
  return ({ request }, answer) => {
    Promise.resolve(request as never)
      .then(handler)
      .then((reply) => answer(null, reply), answer);
  };
}

/** Terraform trusts the certificate that is announced, for the name `localhost`. */
async function selfSigned(): Promise<{ certificate: X509Certificate; key: Buffer }> {
  // The library needs this polyfill first, and the bundler may reorder static imports.
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      name: 'CN=localhost',
      notBefore: new Date(0),
      notAfter: new Date('9999-12-31T23:59:59Z'),
      keys,
      signingAlgorithm: algorithm,
      extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: 'localhost' }])],
    },
    webcrypto,
  );
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { certificate, key: Buffer.from(key) };
}
