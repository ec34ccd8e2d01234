// HTTP upgrade for routes that turn into a byte stream. Node hands an upgrade request to the server's `upgrade` event
// instead of the router. It is routed from there, so that it is validated and refused like any other request.

import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { HoldfastError } from '../../model/errors.ts';
import type { App } from '../storage-routes.ts';

const upgrades = new WeakSet<IncomingMessage>();

export function routeUpgrades(app: App): void {
  app.server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    upgrades.add(request);
    socket.on('error', () => socket.destroy());
    if (head.length > 0) socket.unshift(head);
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket);
    response.once('finish', () => socket.destroySoon());
    app.routing(request, response);
  });
}

export function assertUpgrade(request: IncomingMessage, protocol: string): void {
  if (upgrades.has(request) && request.headers.upgrade?.toLowerCase() === protocol) return;
  throw new HoldfastError('bad-request', 'This route needs a protocol upgrade', {
    todo: `Send the headers \`Connection: Upgrade\` and \`Upgrade: ${protocol}\`.`,
  });
}

/** From here on the request's socket carries `protocol`. */
export function switchProtocol({ socket }: IncomingMessage, protocol: string): void {
  const head = ['HTTP/1.1 101 Switching Protocols', 'Connection: Upgrade', `Upgrade: ${protocol}`];
  socket.write(`${head.join('\r\n')}\r\n\r\n`);
}
