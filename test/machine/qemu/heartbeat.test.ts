// The reader of the heartbeat port, with guests that write without end, on virtual time: each second it takes so
// much and no more, whatever it is.

import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { HeartbeatReader } from '../../../src/qemu/agent/heartbeat.ts';
import { log } from '../../support/guests.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { tempFolder, until } from './support.ts';

const sizeBytes = 4 * 2 ** 20;

test.each([
  ['empty lines', '\n'],
  ['lines that say nothing', 'x\n'],
  ['a line without end', 'x'],
])('a guest that writes %s takes a bounded part of each second', async (_, text) => {
  const path = join(tempFolder(), 'heartbeat.sock');
  let isAllTaken = false;
  const server = createServer((port) => {
    port.on('error', () => {});
    port.write(Buffer.alloc(sizeBytes, text), () => {
      isAllTaken = true;
    });
  }).listen(path);
  await until(() => existsSync(path));
  const clock = new VirtualClock();
  let heard = 0;
  const onLine = () => {
    heard += 1;
  };
  const reader = new HeartbeatReader({ path, clock, log, onLine });
  reader.start();
  let seconds = 0;
  while (!isAllTaken) {
    for (let turns = 0; turns < 100; turns += 1) await turn();
    clock.advance(1000);
    seconds += 1;
  }
  reader.stop();
  server.close();
  expect(seconds).toBeGreaterThan(4);
  expect(heard).toBeLessThanOrEqual(500 * seconds);
});
