// Opens a verified TLS connection to an LDAP server, directly or with StartTLS (RFC 4511, section 4.14). The library gets
// only the finished socket, so it can neither send in the clear nor act on what arrived before the handshake.

import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { on, once } from 'node:events';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { BerReader, ExtendedRequest, ProtocolOperation } from 'ldapts';
import { trusting } from '../http/trust-store.ts';
import { connectFailure, serverFailure } from './failures.ts';

const startTlsOid = '1.3.6.1.4.1.1466.20037';
const maxAnswerBytes = 4096;
const lookups = new Map<string, Promise<LookupAddress[]>>();

/** A domain controller is often the name server too. Look-ups cannot be cancelled, and would pile up while it is down. */
const sharedLookup: LookupFunction = (host, _options, done) => {
  const begin = () => lookup(host, { all: true }).finally(() => lookups.delete(host));
  lookups.getOrInsertComputed(host, begin).then(
    (addresses) => done(null, addresses),
    (error: Error) => done(error, []),
  );
};

export async function secureSocket(
  server: string,
  ca: string | null,
  timeoutMs: number,
): Promise<TLSSocket> {
  const { protocol, hostname, port } = new URL(server);
  const host = hostname.replace(/^\[|\]$/g, '');
  const signal = AbortSignal.timeout(timeoutMs);
  const socket = connect({
    host,
    port: Number(port),
    lookup: sharedLookup,
    autoSelectFamily: true,
  });
  socket.setNoDelay().on('error', () => {});
  let secure: TLSSocket | undefined;
  try {
    await once(socket, 'connect', { signal });
    if (protocol === 'ldap:' && !(await acceptsStartTls(socket, signal))) {
      const hint = 'Give the server a certificate, or use ldaps:// if this port begins with TLS.';
      throw serverFailure(server, 'does not offer StartTLS', hint);
    }
    secure = connectTls({
      socket,
      host,
      ...(isIP(host) === 0 && { servername: host }),
      ...trusting(ca),
      rejectUnauthorized: true,
    }).on('error', () => {});
    await once(secure, 'secureConnect', { signal });
    return secure;
  } catch (error) {
    (secure ?? socket).destroy();
    throw connectFailure(server, error, Boolean(secure?.authorizationError));
  }
}

async function acceptsStartTls(socket: Socket, signal: AbortSignal): Promise<boolean> {
  socket.write(new ExtendedRequest({ messageId: 1, oid: startTlsOid }).write());
  let answer = Buffer.alloc(0);
  for await (const [bytes] of on(socket, 'data', { signal, close: ['close'] })) {
    answer = Buffer.concat([answer, bytes as Buffer]);
    if (answer[0] !== 0x30 || answer.length > maxAnswerBytes) return false;
    const reader = new BerReader(answer);
    if (reader.readSequence() === null || reader.remain < reader.length) continue;
    return (
      reader.readInt() === 1 &&
      reader.readSequence() === ProtocolOperation.LDAP_RES_EXTENSION &&
      reader.readEnumeration() === 0
    );
  }
  return false;
}
