// On the real event loop: what came while the process stood still is read before it counts as missing.

import { mkdtempSync, rmSync } from 'node:fs';
import { createConnection, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Deadlines, type Due } from '../../../src/peer/deadlines.ts';
import { createClock } from '../../../src/platform/clock.ts';

it('an answer that waits in a socket is in time', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'stood-still-'));
  const path = join(folder, 's');
  const clock = createClock();
  const told: string[] = [];
  const deadlines = new Deadlines<Due>(clock, () => void told.push('timeout'));
  const server = createServer();
  const other = new Promise<Socket>((resolve) => server.once('connection', resolve));
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const own = createConnection(path);
  const peer = await other;
  const asked: Due = { dueMs: 0, previous: null, next: null };
  own.on('data', () => {
    told.push('answer');
    deadlines.remove(asked, 200);
  });
  await new Promise((resolve) => setTimeout(resolve, 50));
  deadlines.add(asked, 200);
  peer.write('answer'); // at once: it lies in the socket from now on
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  await new Promise((resolve) => setTimeout(resolve, 400));
  expect(told).toEqual(['answer']);
  own.destroy();
  server.close();
  clock.stop();
  rmSync(folder, { recursive: true });
});
