// A client that is gone while its socket is not read: what it had sent must not undo what others write later.

import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it } from 'vitest';
import { createStreams } from '../../../src/platform/net/streams.ts';
import { type NbdServer, serveNbd } from '../../../src/storage/export/nbd/server.ts';
import { CMD, enter, requestOf } from './client-wire.ts';
import { MemoryLog } from './fixture.ts';
import { MemoryDevice } from './memory-device.ts';

const MiB = 1024 * 1024;
const folder = mkdtempSync(join(tmpdir(), 'holdfast-nbd-'));
let server: NbdServer | null = null;

afterEach(() => server?.close());
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** Reads of one stripe wait (its host is away), everything else is done at once. */
class HalfAway extends MemoryDevice {
  readonly reads: (() => void)[] = [];
  override read(offset: number, length: number, done: Parameters<MemoryDevice['read']>[2]): void {
    if (offset < 32 * MiB) super.read(offset, length, done);
    else this.reads.push(() => super.read(offset, length, done));
  }
}

const until = async (condition: () => boolean) => {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 5));
};

function client(path: string): { socket: Socket; bytes: () => number } {
  const socket = connect(path);
  let count = 0;
  socket.on('data', (bytes) => (count += bytes.length));
  socket.on('error', () => {});
  socket.write(enter('disk0'));
  return { socket, bytes: () => count };
}

it.each(['before', 'after'])(
  'lets nothing of a dead client land after a write of one that connected %s its death',
  async (when) => {
    const path = join(folder, 'disk.sock');
    const device = new HalfAway(64 * MiB);
    const streams = createStreams();
    server = await serveNbd({ streams, path, exportName: 'disk0', device, log: new MemoryLog() });

    const old = client(path);
    const earlier = when === 'before' ? client(path) : null;
    await until(() => old.bytes() > 0);
    // 32 MiB are under way, and wait.
    for (const at of [32, 48])
      old.socket.write(requestOf(CMD.READ, { offset: at * MiB, length: 16 * MiB }));
    await until(() => device.reads.length === 2);
    // Behind them small writes, which stay unread or at least undone.
    for (let index = 0; index < 30; index += 1)
      old.socket.write(requestOf(CMD.WRITE, { offset: 0, data: Buffer.alloc(4096, 1) }));
    await new Promise((resolve) => setTimeout(resolve, 200));
    old.socket.destroy(); // killed, or it has waited for long enough
    await new Promise((resolve) => setTimeout(resolve, 200));
    expect(device.bytes[0]).toBe(0);

    const next = earlier ?? client(path);
    await until(() => next.bytes() > 0);
    await new Promise((resolve) => setTimeout(resolve, 50));
    const before = next.bytes();
    next.socket.write(requestOf(CMD.WRITE, { cookie: 1n, offset: 0, data: Buffer.alloc(4096, 2) }));
    next.socket.write(requestOf(CMD.FLUSH, { cookie: 2n }));
    await until(() => next.bytes() >= before + 32); // both are answered
    expect(device.bytes[0]).toBe(2);

    for (const answer of device.reads.splice(0)) answer(); // the host is back
    await new Promise((resolve) => setTimeout(resolve, 200));
    next.socket.destroy();
    expect(device.bytes[0]).toBe(2);
  },
);

it('holds the writes of other clients until those that a dead client had begun have settled', async () => {
  const path = join(folder, 'disk.sock');
  const device = new MemoryDevice(MiB);
  const streams = createStreams();
  const serving = await serveNbd({
    streams,
    path,
    exportName: 'disk0',
    device,
    log: new MemoryLog(),
  });
  server = serving;
  const [old, next] = [client(path), client(path)];
  await until(() => old.bytes() > 0 && next.bytes() > 0);
  const barriers = [];
  device.settled = (then) => void barriers.push(then);
  device.holding = true;
  old.socket.write(requestOf(CMD.WRITE, { offset: 0, data: Buffer.alloc(4096, 1) }));
  await until(() => device.writes === 1);
  old.socket.destroy();
  await until(() => serving.connections === 1);

  next.socket.write(requestOf(CMD.WRITE, { offset: 0, data: Buffer.alloc(4096, 2) }));
  await until(() => serving.inFlight === 1);
  expect(device.writes).toBe(1);
  device.release();
  for (const then of barriers) then();
  next.socket.destroy();
  expect(device.bytes[0]).toBe(2);
});
