// The owner of a connection's other end, by the real kernel's tables.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { peerUid } from '../../../src/platform/linux/socket-owner.ts';

async function accepted(dial) {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const client = dial(server.address().port);
  const [socket] = await once(server, 'connection');
  onTestFinished(() => void socket.destroy());
  return { client, socket };
}

it.each(['127.0.0.1', '::ffff:127.0.0.1'])('names the user who has dialled %s', async (host) => {
  const { client, socket } = await accepted((port) => connect(port, host));
  onTestFinished(() => void client.destroy());
  expect(await peerUid(socket)).toBe(process.getuid());
});

it('names another user, and nobody once that one has closed its end', async () => {
  const uid = process.getuid() === 0 ? 65_534 : process.getuid();
  const { client, socket } = await accepted((port) =>
    spawn('bash', ['-c', `exec 3<>/dev/tcp/127.0.0.1/${port}; read`], { uid, cwd: '/' }),
  );
  expect(await peerUid(socket)).toBe(uid);
  client.stdin.end();
  await once(client, 'exit');
  expect(await peerUid(socket)).toBe(null);
});
