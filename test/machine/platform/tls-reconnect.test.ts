// The network is back, and the host that is to be dialled is the first to notice.

import { connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { startHost, until } from './fixture.ts';

const servers: Server[] = [];
const sockets: Socket[] = [];

afterEach(() => {
  for (const socket of sockets) socket.destroy();
  for (const server of servers) server.close();
});

/** Passes connections on to `address`. Call the returned function to begin. */
async function way(address: string, onCall = async () => {}) {
  const passOn = (socket: Socket) => {
    const other = connect(Number(address.split(':').at(-1)), '127.0.0.1');
    sockets.push(socket, other);
    for (const one of [socket, other]) one.on('error', () => {});
    socket.pipe(other).pipe(socket);
  };
  const server = createServer((socket) => void onCall().then(() => passOn(socket)));
  const listen = (port: number) =>
    new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  await listen(0);
  const { port } = server.address() as { port: number };
  servers.push(server);
  return { server, address: `127.0.0.1:${port}`, again: () => listen(port) };
}

it('gets one session, which stays', async () => {
  const a = await startHost('host-a');
  const b = await startHost('host-b');
  const toB = await way(b.address);
  await new Promise((resolve) => toB.server.close(resolve));
  let isBack = false;
  const toA = await way(a.address, async () => {
    if (!isBack) await toB.again();
    isBack = true;
  });
  a.transport.setPeers(new Map([[b.name, toB.address]]));
  await until(() => a.logged.filter((line) => line.startsWith('cannot reach host-b')).length > 10);
  b.transport.setPeers(new Map([[a.name, toA.address]]));
  await until(() => a.events.length > 0 && b.events.length > 0);
  await new Promise((resolve) => setTimeout(resolve, 1500));
  expect([a.events, b.events]).toEqual([['up host-b'], ['up host-a']]);
}, 20_000);
