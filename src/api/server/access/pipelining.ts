// Serves pipelined requests one after another. Node would begin them all at once, and each would hold its timers and
// subscriptions while it waits for the connection.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

export const maxWaiting = 16;
const waiting = new WeakMap<Socket, number>();

export function inTurn(
  serve: (request: IncomingMessage, response: ServerResponse) => void,
): typeof serve {
  return (request, response) => {
    if (response.socket !== null) return serve(request, response);
    const { socket } = request;
    const count = (waiting.get(socket) ?? 0) + 1;
    if (count > maxWaiting) return void socket.destroy();
    waiting.set(socket, count);
    response.once('socket', () => {
      waiting.set(socket, (waiting.get(socket) ?? 1) - 1);
      if (!socket.destroyed) serve(request, response);
    });
  };
}
