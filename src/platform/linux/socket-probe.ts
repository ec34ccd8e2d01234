// Tells a Unix socket that a process listens on from one that a killed process has left behind.

import { connect } from 'node:net';

/** ECONNREFUSED: nobody listens. After any other error (EAGAIN: its queue is full, EACCES) the socket counts as alive. */
export function answers(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      resolve(code !== 'ECONNREFUSED' && code !== 'ENOENT'),
    );
  });
}
