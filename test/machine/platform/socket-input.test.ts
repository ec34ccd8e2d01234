import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readSocket } from '../../../src/platform/net/socket-input.ts';
import { cleanUp, temporaryFolder } from './fixture.ts';

it.each([ArrayBuffer, SharedArrayBuffer])('reads straight into a %o', async (Memory) => {
  const path = join(await temporaryFolder(), 'socket');
  const server = createServer((socket) => socket.end('0123456789')).listen(path);
  cleanUp(() => void server.close());
  const memory = new Uint8Array(new Memory(16));
  const socket = connect(path);
  const lengths: number[] = [];
  let at = 0;
  readSocket(socket, {
    space: () => memory.subarray(at, at + 4),
    data(bytes) {
      lengths.push(bytes.length);
      at += bytes.length;
    },
  });
  await once(socket, 'close');
  expect(lengths).toEqual([4, 4, 2]);
  expect(Buffer.from(memory.subarray(0, at)).toString()).toBe('0123456789');
});
