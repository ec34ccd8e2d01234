// HTTP upgrade for routes that turn into a byte stream. Node hands an upgrade request to the server's `upgrade` event
// instead of the router. It is routed from there, so that it is validated and refused like any other request.

import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { HoldfastError } from '../../model/errors.ts';
import { nbdProtocol, vncProtocol } from '../../schema/protocol.ts';
import type { App } from './app.ts';

export const webSocketProtocol = 'websocket';
const protocols: readonly (string | undefined)[] = [vncProtocol, nbdProtocol, webSocketProtocol];
const upgrades = new WeakSet<IncomingMessage>();

const offerOf = (request: IncomingMessage) => request.headers.upgrade?.toLowerCase();

export function routeUpgrades(app: App): void {
  app.server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    const isOurs = request.method === 'GET' && protocols.includes(offerOf(request));
    if (isOurs) return routeUpgrade(app, request, socket, head);
    // Other offers, such as h2c, are ignored: the request is parsed again as an ordinary one, with its body.
    socket.on('error', () => socket.destroy());
    socket.unshift(Buffer.concat([headWithoutUpgrade(request), head]));
    app.server.emit('connection', socket);
  });
}

/** Only a GET is routed: Node does not read the body of an upgrade request, and no timeout covers it. */
export function routeUpgrade(
  app: App,
  request: IncomingMessage,
  socket: Socket,
  head: Buffer,
  headers = new Map<string, string>(),
): void {
  socket.on('error', () => socket.destroy());
  const response = new ServerResponse(request);
  if (request.method !== 'GET' || !tryAssign(response, socket)) {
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

function headWithoutUpgrade({ method, url, httpVersion, headers }: IncomingMessage): Buffer {
  const fields = Object.entries(headers)
    .filter(([name]) => name !== 'upgrade')
    .map(([name, value]) => `${name}: ${String(value)}\r\n`);
  return Buffer.from(`${method} ${url} HTTP/${httpVersion}\r\n${fields.join('')}\r\n`, 'latin1');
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
