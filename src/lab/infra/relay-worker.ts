// The process of relay.ts. Each message brings a listening socket, and the address to which its connections go.

import { connect, type Server, type Socket } from 'node:net';

process.on('message', (target: { host: string; port: number }, server) => {
  (server as Server).on('connection', (client: Socket) => {
    // The probes find a host that has lost power.
    const host = connect({
      ...target,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: 1000,
    });
    client.setNoDelay(true);
    client.on('error', () => {}).once('close', () => host.destroy());
    host.on('error', () => client.destroy());
    client.pipe(host).pipe(client);
  });
  process.send?.('listening');
});
