// Fetches a host's certificate chain, so that the user can decide whether to trust it. No request is sent.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { trusting } from '../../../platform/http/trust-store.ts';
import { ApiError } from '../client.ts';
import { hostAndPort } from './transport.ts';

const timeoutMs = 10_000;
const maxChainLength = 8;

export interface Presented {
  /** From the server's certificate to its root. */
  readonly chain: readonly X509Certificate[];
  /** The system's trust store accepts it for this name. */
  readonly isTrusted: boolean;
}

export async function presentedChain(url: string): Promise<Presented> {
  const { host, port } = hostAndPort(url);
  const name = isIP(host) === 0 ? { servername: host } : {};
  const socket = connect({ host, port, ...name, ...trusting(), rejectUnauthorized: false });
  socket.setTimeout(timeoutMs, () => socket.destroy(new Error('no answer')));
  try {
    await once(socket, 'secureConnect');
    const chain: X509Certificate[] = [];
    let next = socket.getPeerCertificate(true);
    // A root names itself as its issuer.
    while (next?.raw !== undefined && chain.length < maxChainLength) {
      chain.push(new X509Certificate(next.raw));
      if (next.issuerCertificate === next) break;
      next = next.issuerCertificate;
    }
    return { chain, isTrusted: socket.authorized };
  } catch (cause) {
    const message = `Cannot connect to ${url}: ${(cause as Error).message}`;
    const hint = 'On a host, `holdfast cluster remote-access status` shows where it listens.';
    throw new ApiError({ code: 'unreachable', message, todo: hint }, { cause });
  } finally {
    socket.destroy();
  }
}
