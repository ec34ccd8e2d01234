// What a network check does with its connection to a guest.

import { request } from 'node:http';
import type { Socket } from 'node:net';
import { checkLimits } from '../../model/vm/service-checks.ts';
import type { CheckOutcome } from '../../ports/hypervisor/service-checks.ts';

const maxReplyBytes = 64 * 1024;

const failures: Readonly<Record<string, string>> = {
  ABORT_ERR: `no answer within ${checkLimits.timeoutMs / 1000} s`,
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was closed',
  EPIPE: 'the connection was closed',
  EHOSTUNREACH: 'the guest is unreachable',
};

/** Any other error is the host's, such as a lack of descriptors. */
export function outcomeOfError({ code = '', message }: NodeJS.ErrnoException): CheckOutcome {
  const why = code.startsWith('HPE_') ? 'the answer is not valid HTTP' : failures[code];
  return why === undefined ? { kind: 'unknown', why: message } : { kind: 'failed', why };
}

/** Reads only the head of the reply, and follows no redirect. The caller closes the socket. */
export function httpGet(
  socket: Socket,
  host: string,
  path: string,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  return new Promise((resolve) => {
    const fail = (why: string): void => resolve({ kind: 'failed', why });
    if (socket.destroyed) return fail('the connection was closed');
    const headers = { host, 'user-agent': 'holdfast-check' };
    request({ createConnection: () => socket, path, headers, signal })
      .on('socket', () =>
        socket.on('data', () => {
          if (socket.bytesRead > maxReplyBytes) fail('the head of the answer is too long');
        }),
      )
      .on('response', ({ statusCode = 0 }) => {
        if (statusCode >= 200 && statusCode < 400) resolve({ kind: 'passed' });
        else fail(`HTTP status ${statusCode}`);
      })
      .on('error', (error) => resolve(outcomeOfError(error)))
      .on('close', () => fail('the connection was closed'))
      .end();
  });
}
