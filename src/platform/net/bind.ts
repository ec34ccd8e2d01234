// Binds a server to a host's storage or HA address. An address that is not available yet, as at boot before the network
// is up, can be retried in the background.

import type { Server } from 'node:net';
import { formatAddress, parseAddress } from '../../model/address.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';

/** The address is not configured at the moment (a NIC without carrier), or its name cannot be resolved at the moment. */
const unavailableCodes = ['EADDRNOTAVAIL', 'EAI_AGAIN'];
const retryMs = 1000;

export interface BindOptions {
  readonly network: string;
  readonly address: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly waitForAddress: boolean;
  isStopped(): boolean;
}

/** See `TlsTransport.listen`. */
export function bindServer(server: Server, options: BindOptions): Promise<string | null> {
  const { network, address, clock, log, waitForAddress, isStopped } = options;
  const target = parseAddress(address);
  const what = `The ${network} address ${address}`;
  if (target === null) {
    return Promise.reject(new HoldfastError('bad-request', `${what} is not ADDRESS:PORT`));
  }
  return new Promise((resolve, reject) => {
    let isWaiting = false;
    const onError = (cause: NodeJS.ErrnoException) => {
      server.off('listening', onBound); // each attempt adds it again
      if (isWaiting || (waitForAddress && unavailableCodes.includes(cause.code ?? ''))) {
        if (!isWaiting) log.error(`${what} is not available; waiting for it: ${cause.message}`);
        isWaiting = true;
        clock.after(retryMs, bind);
        return resolve(null);
      }
      const code = cause.code === 'EADDRINUSE' ? 'conflict' : 'bad-request';
      reject(new HoldfastError(code, `${what} cannot be bound: ${cause.message}`, { cause }));
    };
    const onBound = () => {
      server.off('error', onError);
      server.on('error', (error) => log.error(`listener: ${error.message}`, { network }));
      if (isWaiting) log.info(`${what} is available now`);
      const bound = server.address();
      const port = bound !== null && typeof bound === 'object' ? bound.port : target.port;
      resolve(formatAddress({ host: target.host, port }));
    };
    const bind = () => {
      if (isStopped()) return;
      server.once('error', onError);
      server.listen({ host: target.host, port: target.port }, onBound);
    };
    bind();
  });
}
