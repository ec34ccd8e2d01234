// HTTP upgrade for routes that turn into a byte stream. Node hands an upgrade request to the server's `upgrade` event
// instead of the router. It is routed from there, so that it is validated and refused like any other request.

import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { HoldfastError } from '../../model/errors.ts';
import type { App } from './app.ts';

const upgrades = new WeakSet<IncomingMessage>();

export function routeUpgrades(app: App, protocol: string): void {
  app.server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    socket.on('error', () => socket.destroy());
    if (head.length > 0) socket.unshift(head);
    if (request.headers.upgrade?.toLowerCase() !== protocol) {
      // Other offers, such as h2c, are ignored: the request is parsed again as an ordinary one, with its body.
      socket.unshift(headWithoutUpgrade(request));
      app.server.emit('connection', socket);
      return;
    }
    upgrades.add(request);
    const response = new ServerResponse(request);
    response.shouldKeepAlive = false;
    response.assignSocket(socket);
    response.once('finish', () => socket.destroySoon());
    app.routing(request, response);
  });
}

function headWithoutUpgrade({ method, url, httpVersion, headers }: IncomingMessage): Buffer {
  const fields = Object.entries(headers)
    .filter(([name]) => name !== 'upgrade')
    .map(([name, value]) => `${name}: ${String(value)}\r\n`);
  return Buffer.from(`${method} ${url} HTTP/${httpVersion}\r\n${fields.join('')}\r\n`, 'latin1');
}

export function assertUpgrade(request: IncomingMessage, protocol: string): void {
  if (upgrades.has(request)) return;
  throw new HoldfastError('bad-request', 'This route needs a protocol upgrade', {
    todo: `Send the headers \`Connection: Upgrade\` and \`Upgrade: ${protocol}\`.`,
  });
}

/** From here on the request's socket carries `protocol`. */
export function switchProtocol({ socket }: IncomingMessage, protocol: string): void {
  const head = ['HTTP/1.1 101 Switching Protocols', 'Connection: Upgrade', `Upgrade: ${protocol}`];
  socket.write(`${head.join('\r\n')}\r\n\r\n`);
}
