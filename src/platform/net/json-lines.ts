// Messages as lines of JSON on a stream, for the keeper's connections.

import type { Socket } from 'node:net';

const maxLineLength = 4 * 1024 * 1024;

export function jsonLine(message: unknown): string {
  return `${JSON.stringify(message)}\n`;
}

/** Closes the socket at a line that is too long or is not JSON. */
export function readJsonLines(socket: Socket, onMessage: (message: unknown) => void): void {
  let rest = '';
  socket.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > maxLineLength) socket.destroy();
    for (const line of lines) {
      const message = parsed(line);
      if (message === undefined) socket.destroy();
      if (socket.destroyed) return;
      onMessage(message);
    }
  });
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
