// HTTP upgrade for routes that turn into a byte stream. Node hands an upgrade request to the server's `upgrade` event
// instead of the router. It is routed from there, so that it is validated and refused like any other request.

import { type IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { FastifyInstance } from 'fastify';
import { HoldfastError } from '../../model/errors.ts';
import { nbdProtocol, vncProtocol } from '../../schema/protocol.ts';

export const webSocketProtocol = 'websocket';
const protocols: readonly (string | undefined)[] = [vncProtocol, nbdProtocol, webSocketProtocol];
const upgrades = new WeakSet<IncomingMessage>();

const offerOf = (request: IncomingMessage) => request.headers.upgrade?.toLowerCase();

/** Whether the request asks for a protocol that the API speaks. Node serves any other upgrade, such as h2c, as an ordinary request. */
export const isOwnUpgrade = (request: IncomingMessage): boolean =>
  request.method === 'GET' && protocols.includes(offerOf(request));

export function routeUpgrades(app: FastifyInstance): void {
  app.server.on('upgrade', (request, stream, head) => routeUpgrade(app, request, stream, head));
}

/** Routes an upgrade request, or closes its connection if it is not a GET or its body has not fully arrived. For an
 * unfinished body, Node passes a wrapper instead of the socket, and the routes need the socket. */
export function routeUpgrade(
  app: FastifyInstance,
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
  headers = new Map<string, string>(),
): void {
  socket.on('error', () => socket.destroy());
  const response = new ServerResponse(request);
  if (request.method !== 'GET' || !(socket instanceof Socket) || !tryAssign(response, socket)) {
    socket.destroy();
    return;
  }
  if (head.length > 0) socket.unshift(head);
  upgrades.add(request);
  response.shouldKeepAlive = false;
  response.setHeaders(headers);
  response.once('finish', () => socket.destroySoon());
  app.routing(request, response);
}

/** Fails if the client has pipelined this request behind one that is not answered yet. */
function tryAssign(response: ServerResponse, socket: Socket): boolean {
  try {
    response.assignSocket(socket);
    return true;
  } catch {
    return false;
  }
}

export function assertUpgrade(request: IncomingMessage, protocol: string): void {
  if (upgrades.has(request) && offerOf(request) === protocol) return;
  throw new HoldfastError('bad-request', 'This route needs a protocol upgrade', {
    hint: `Send the headers \`Connection: Upgrade\` and \`Upgrade: ${protocol}\`.`,
  });
}

/** From here on the request's socket carries `protocol`. */
export function switchProtocol({ socket }: IncomingMessage, protocol: string): void {
  const head = ['HTTP/1.1 101 Switching Protocols', 'Connection: Upgrade', `Upgrade: ${protocol}`];
  socket.write(`${head.join('\r\n')}\r\n\r\n`);
}

/** Copies in both directions until either ends. */
export async function splice(socket: Socket, other: Duplex): Promise<void> {
  socket.setMaxListeners(20); // two pipelines and TLS need more than the default
  await Promise.race([pipeline(other, socket), pipeline(socket, other)]).catch(() => {});
  other.destroy();
  socket.destroy();
}
