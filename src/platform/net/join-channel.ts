// The join protocol. A machine that is not yet a host connects to a host's TLS listener with the certificate from a
// join token, sends one line of JSON and reads one in reply. The host speaks first, because only then does the client
// know that its token was accepted (see the note on TLS 1.3 in tls-transport.ts). If it was not, the client gets the
// reason rather than a connection reset.

import { connect, type TLSSocket } from 'node:tls';
import { parseAddress } from '../../model/address.ts';
import {
  asHoldfastError,
  type ErrorCode,
  errorCatalogue,
  HoldfastError,
} from '../../model/errors.ts';
import { oldestLevel, supportedLevel } from '../../model/feature-level.ts';
import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { isOlder } from '../../model/revocation.ts';
import type { Log } from '../../ports/log.ts';
import { dialSmallSegments } from '../linux/small-segments.ts';
import { readIdentity } from './identity.ts';
import { readLines } from './json-lines.ts';
import { levelProtocols } from './level-negotiation.ts';
import type { JoinToken } from './pki.ts';

/** The token that the certificate of the connection proves. */
export interface JoinTicket {
  readonly serial: string;
  /** The only host that may honour it. */
  readonly issuer: HostId;
}

/** Answers a request to join. A rejection is sent as the answer, too; a HoldfastError arrives as such. */
export type JoinHandler = (request: JsonValue, ticket: JoinTicket) => Promise<JsonValue>;

/** Sent with a request. Without it, an issuer of release 0.8.0 sends no CA key and reuses no name. */
export const joinVersion = 2;

const greeting = 'holdfast join 1\n';
const maxLineBytes = 1024 * 1024;
const timeoutMs = 10_000;

/** Serves one request and ends the connection. */
export function serveJoin(
  socket: TLSSocket,
  ticket: JoinTicket,
  onJoin: JoinHandler,
  log: Log,
): void {
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  socket.once('close', () => clearTimeout(timer));
  let asked = false;
  const answer = (value: JsonValue) => {
    if (!socket.destroyed) socket.end(`${JSON.stringify(value)}\n`);
  };
  const fail = (error: unknown) => {
    const { code, message } = asHoldfastError(error);
    log.warn(`join refused: ${message}`, { token: ticket.serial });
    answer({ error: { code, message } });
  };
  readLines(socket, maxLineBytes, (line) => {
    if (asked) return void socket.destroy();
    asked = true;
    let request: JsonValue;
    try {
      request = JSON.parse(line) as JsonValue;
    } catch (error) {
      return fail(new HoldfastError('bad-request', 'The request is not JSON', { cause: error }));
    }
    onJoin(request, ticket).then((value) => answer({ ok: value }), fail);
  });
  socket.write(greeting);
}

/**
 * Asks the token's issuer, at this address. Rejects with `unreachable` or `unauthorized` if the request was not
 * taken, `outcome-unknown` if the connection broke after it was sent, else with the host's answer.
 */
export function requestJoin(
  address: string,
  { issuer, issuerVersion, credentials, expiresAt }: JoinToken,
  request: JsonValue,
): Promise<JsonValue> {
  return new Promise((resolve, reject) => {
    const target = parseAddress(address);
    if (target === null) throw new HoldfastError('bad-request', `${address} is not an address`);
    const socket = connect({
      ...target,
      ca: credentials.ca,
      cert: credentials.certificate,
      key: credentials.key,
      minVersion: 'TLSv1.3',
      // So that an old issuer ends the handshake before it admits a host that it could not talk to.
      ALPNProtocols: levelProtocols(supportedLevel),
      checkServerIdentity: (_, certificate) => {
        const identity = readIdentity(certificate);
        const isIssuer = identity?.role === 'host' && identity.name === issuer;
        if (!isIssuer) return new Error(`it is not ${issuer}`);
        return isOlder(identity, issuerVersion)
          ? new Error('its certificate was revoked')
          : undefined;
      },
    });
    dialSmallSegments(socket); // a witness may join through a tunnel
    let sent = false;
    let failure: NodeJS.ErrnoException = new Error('it closed the connection');
    const timer = setTimeout(() => socket.destroy(new Error('timed out')), timeoutMs);
    socket.on('secureConnect', () => {
      // A host that does not like the token ends the connection without its greeting.
      failure = Object.assign(new Error('it does not accept the token'), { code: 'ERR_SSL_TOKEN' });
    });
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('close', () => {
      clearTimeout(timer);
      reject(brokenOff(address, sent, failure, expiresAt));
    });
    readLines(socket, maxLineBytes, (line) => {
      if (sent) {
        socket.destroy();
        return settle(line, address, resolve, reject);
      }
      if (`${line}\n` !== greeting) {
        return socket.destroy(new Error('it speaks another protocol'));
      }
      sent = true;
      failure = new Error('it closed the connection');
      socket.write(`${JSON.stringify(request)}\n`);
    });
  });
}

function settle(
  line: string,
  address: string,
  resolve: (answer: JsonValue) => void,
  reject: (error: HoldfastError) => void,
): void {
  try {
    const answer = JSON.parse(line) as {
      ok?: JsonValue;
      error?: { code: string; message: string };
    };
    if (answer.error === undefined) return resolve(answer.ok ?? null);
    const code = answer.error.code in errorCatalogue ? answer.error.code : 'bad-request';
    reject(new HoldfastError(code as ErrorCode, answer.error.message));
  } catch (cause) {
    reject(new HoldfastError('bad-request', `${address} did not answer in JSON`, { cause }));
  }
}

function brokenOff(
  address: string,
  sent: boolean,
  cause: NodeJS.ErrnoException,
  expiresAt: Date,
): HoldfastError {
  if (sent) {
    const message = `${address} closed the connection before it replied: ${cause.message}`;
    return new HoldfastError('outcome-unknown', message, { cause });
  }
  if (cause.code === 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL') {
    const message = `${address} supports none of this release's feature levels, ${oldestLevel} to ${supportedLevel}`;
    const hint = 'Upgrade the cluster first, or join with the release that its hosts run.';
    return new HoldfastError('upgrade-required', message, { hint, cause });
  }
  if (/^ERR_SSL|CERT|SIGNATURE/.test(cause.code ?? '')) {
    const message = `${address} rejected the token: it belongs to another host or cluster, is from before a rotation of the CA, or has expired (valid until ${expiresAt.toISOString()})`;
    return new HoldfastError('unauthorized', `${message}: ${cause.message}`, { cause });
  }
  const message = `Cannot reach ${address}: ${cause.message}`;
  return new HoldfastError('unreachable', message, { cause });
}
