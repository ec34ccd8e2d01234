// An export passes from one server to the next on real sockets, and its clients notice nothing.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { connectNbd } from '../../../src/platform/net/nbd-socket.ts';
import { createStreams } from '../../../src/platform/net/streams.ts';
import { serveNbd } from '../../../src/storage/export/nbd/server.ts';
import { cleanUp, temporaryFolder, until } from '../platform/fixture.ts';
import { MemoryLog } from './fixture.ts';
import { MemoryDevice } from './memory-device.ts';

const MiB = 2 ** 20;

async function served() {
  const path = join(await temporaryFolder(), 'disk.sock');
  const device = new MemoryDevice(4 * MiB);
  const options = { path, device, streams: createStreams(), exportName: '', log: new MemoryLog() };
  const now = { server: await serveNbd(options) };
  cleanUp(() => now.server.close());
  return { path, device, options, now };
}

it('serves each request once, wherever a handover cuts the stream', async () => {
  const { path, device, options, now } = await served();
  let [writes, withBacklog] = [0, 0];
  async function work(first: number, sizes: number[]): Promise<void> {
    const client = await connectNbd(path, { exportName: '' });
    const loops = sizes.map(async (size, index) => {
      for (; withBacklog < 20; writes += 1) {
        const [offset, data] = [(first + index) * MiB, randomBytes(size)];
        await client.write(offset, data);
        expect(data.equals(await client.read(offset, size))).toBe(true);
      }
    });
    await Promise.all(loops);
  }
  const working = [work(0, [512, MiB])];
  while (withBacklog < 20) {
    await setImmediate();
    now.server.hold(true);
    do await setImmediate();
    while (!now.server.isAtRest());
    const clients = structuredClone(now.server.detach())!;
    if (clients.parsers.some(({ backlog }) => backlog.length > 0)) withBacklog += 1;
    // This one connects while no server has the socket.
    if (working.length === 1) working.push(work(2, [4096, 100_000]));
    await setImmediate();
    now.server = await serveNbd({ ...options, clients });
  }
  await Promise.all(working);
  expect([device.writes, now.server.io.writes]).toEqual([writes, writes]);
  await now.server.close();
  expect(existsSync(path)).toBe(false);
});

it('keeps its clients while one is in a request or in its handshake', async () => {
  const { path, device, now } = await served();
  const client = await connectNbd(path, { exportName: '' });
  device.holding = true;
  const flushed = client.flush();
  await until(() => device.held.length === 1);
  now.server.hold(true);
  expect(now.server.detach()).toBe(null);
  device.holding = false;
  device.held[0]?.();
  await flushed;
  const written = client.write(0, Uint8Array.of(1));
  await once(connect(path), 'data');
  expect([now.server.detach(), device.writes]).toEqual([null, 0]);
  now.server.hold(false);
  await written;
});
