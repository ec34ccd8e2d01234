// The HTTPS port at the cluster address, while this host holds it. Its connections go to the host's own server.

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';

export function localIp({ localAddress = '' }: Socket): string {
  return localAddress.replace(/^::ffff:/, '');
}

/** Whether the server gets these connections already, because it listens on all addresses. */
function isCovered(server: Server, ip: string, port: number): boolean {
  const bound = server.address();
  if (typeof bound === 'string' || bound?.port !== port) return false;
  return bound.address === '::' || (bound.address === '0.0.0.0' && !ip.includes(':'));
}

export class AddressPort {
  #open: { readonly listener: Server; readonly ip: string; readonly port: number } | null = null;

  /** Call `close` before passing another server. */
  async sync(server: Server, ip: string | null, port: number): Promise<void> {
    if (this.#open?.ip === ip && this.#open.port === port) return;
    this.close();
    if (ip === null || isCovered(server, ip, port)) return;
    const listener = createServer({ noDelay: true }, (socket) => server.emit('connection', socket));
    listener.maxConnections = server.maxConnections;
    await once(listener.listen(port, ip), 'listening');
    listener.on('error', (error) => server.emit('error', error));
    this.#open = { listener, ip, port };
  }

  close(): void {
    this.#open?.listener.close();
    this.#open = null;
  }
}
