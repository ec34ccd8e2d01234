// The network is back, and the host that is to be dialled is the first to notice.

import { connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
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
});

it('connects to one of many stopped daemons when that calls, though it rarely dials them', async () => {
  const a = await startHost('host-a');
  const b = await startHost('host-b');
  const [toB, closed] = [await way(b.address), await way(b.address)];
  for (const { server } of [toB, closed]) await new Promise((resolve) => server.close(resolve));
  const others = Array.from(
    { length: 62 },
    (_, n) => [hostId(`other-${n}`), closed.address] as const,
  );
  a.transport.setPeers(new Map([...others, [b.name, toB.address]]));
  await until(() => a.logged.some((line) => line.startsWith('cannot reach host-b')));
  await toB.again();
  b.transport.setPeers(new Map([[a.name, a.address]]));
  await until(() => a.events.length > 0 && b.events.length > 0);
  expect([a.events[0], b.events[0]]).toEqual(['up host-b', 'up host-a']);
});

it('dials out of turn again after the session that the other host dialled has ended', async () => {
  const a = await startHost('host-a');
  const b = await startHost('host-b');
  a.transport.setPeers(new Map([[b.name, b.address]]));
  await until(() => b.events.length > 0);
  b.transport.setPeers(new Map([[a.name, a.address]]));
  // Later than the timer of the first dial, which finds the session up.
  await new Promise((resolve) => setTimeout(resolve, 1100));
  a.transport.setPeers(new Map());
  await until(() => b.events.length > 2);
  expect(b.events[2]).toBe('up host-a');
});
