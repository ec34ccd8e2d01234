// An invitation hands join tokens to machines that know a join code. A token is too long to type, and does not exist yet
// when the answer file for a new cluster is written.
//
// The code is the pre-shared key of a TLS connection, so each side proves to the other that it knows the code, and no
// unauthenticated peer gets a byte of service. The port is open only while the invitation lasts, and not in the daemon.

import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect, createServer, type Server } from 'node:tls';
import { formatAddress } from '../../model/address.ts';
import { HoldfastError } from '../../model/errors.ts';
import { invitationPort, joinCodeFrom, joinCodeRandomDigits } from '../../model/join-code.ts';

/** TLS 1.3 would fall back to certificates if the keys differ. This suite has none, and has forward secrecy. */
const suite = {
  ciphers: 'ECDHE-PSK-CHACHA20-POLY1305',
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.2',
} as const;
const patienceMs = 60_000;

const keyOf = (code: string): Buffer =>
  createHash('sha256').update(`holdfast-join-code ${code}`).digest();

export const createJoinCode = (): string => joinCodeFrom(randomBytes(joinCodeRandomDigits));

export interface InvitationOptions {
  /** Addresses of this machine, without a port. */
  readonly addresses: readonly string[];
  readonly code: string;
  readonly createToken: () => Promise<string>;
  /** A machine knew the code, but no token could be created for it. */
  readonly onFailure: (error: unknown) => void;
}

/** Resolves, once the port is open, with the function that closes it. */
export async function openInvitation(options: InvitationOptions): Promise<() => void> {
  const { addresses, code, createToken, onFailure } = options;
  const servers: Server[] = [];
  const sockets = new Set<Socket>();
  const close = (): void => {
    for (const server of servers) server.close();
    for (const socket of sockets) socket.destroy();
  };
  for (const host of new Set(addresses)) {
    const tls = { ...suite, pskCallback: () => keyOf(code), handshakeTimeout: patienceMs };
    const server = createServer(tls, (socket) => {
      socket.on('error', () => undefined).resume();
      createToken().then(
        (token) => socket.end(token),
        (error: unknown) => {
          socket.end();
          onFailure(error);
        },
      );
    });
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    server.on('connection', (socket: Socket) => {
      sockets.add(socket.once('close', () => sockets.delete(socket)));
    });
    servers.push(server);
    await once(server.listen({ host, port: invitationPort }), 'listening').catch((cause) => {
      close();
      throw cannotListen(host, cause as NodeJS.ErrnoException);
    });
  }
  return close;
}

function cannotListen(host: string, cause: NodeJS.ErrnoException): HoldfastError {
  const address = formatAddress({ host, port: invitationPort });
  if (cause.code !== 'EADDRINUSE') {
    return new HoldfastError('conflict', `Cannot listen at ${address}: ${cause.message}`, {
      cause,
    });
  }
  const hint = 'If another invitation is open here, use its code, or invite from another host.';
  return new HoldfastError('conflict', `${address} is in use`, { cause, hint });
}

/** Rejects with `unauthorized` if the host's invitation has another code, and otherwise with `unreachable`. */
export async function fetchToken(host: string, code: string): Promise<string> {
  const socket = connect({
    ...suite,
    host,
    port: invitationPort,
    pskCallback: () => ({ identity: 'holdfast', psk: keyOf(code) }),
    checkServerIdentity: () => undefined,
  });
  socket.setTimeout(patienceMs, () => socket.destroy(new Error('it does not answer')));
  const token = await text(socket).catch((cause: NodeJS.ErrnoException) => {
    if (cause.code?.endsWith('_ALERT_BAD_RECORD_MAC')) {
      throw new HoldfastError('unauthorized', `The invitation at ${host} has another code`, {
        cause,
        hint: 'Use the code that `holdfast host invite` shows there.',
      });
    }
    const [message, hint] =
      cause.code === 'ECONNREFUSED'
        ? [`No invitation is open at ${host}`, 'Run `holdfast host invite` there.']
        : [
            `Cannot reach ${host}: ${cause.message}`,
            `Check the network, and that firewalls allow port ${invitationPort}.`,
          ];
    throw new HoldfastError('unreachable', message, { cause, hint });
  });
  if (token !== '') return token;
  throw new HoldfastError('unreachable', `${host} could not create a join token`, {
    hint: 'Run `holdfast host token` there to see why.',
  });
}
