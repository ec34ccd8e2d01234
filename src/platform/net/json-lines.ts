// Messages as lines of JSON on a stream.

import type { Socket } from 'node:net';
import split from 'split2';

const maxLineLength = 4 * 1024 * 1024;

export function jsonLine(message: unknown): string {
  return `${JSON.stringify(message)}\n`;
}

/** Closes the socket at a line that is too long or is not JSON. */
export function readJsonLines(socket: Socket, onMessage: (message: unknown) => void): void {
  readLines(socket, maxLineLength, (line) => {
    const message = parsed(line);
    if (message === undefined) socket.destroy();
    else onMessage(message);
  });
}

/** Closes the socket at a line that is too long. */
export function readLines(socket: Socket, maxLength: number, onLine: (line: string) => void): void {
  const lines = split({ maxLength }).on('error', () => socket.destroy());
  // Without the end, which would make a line of what a lost connection has cut off.
  socket.pipe(lines, { end: false }).on('data', (line: string) => socket.destroyed || onLine(line));
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
