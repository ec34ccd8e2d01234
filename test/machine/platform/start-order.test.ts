// A daemon reads its history and serves its API only when the guests that it has adopted have their disks.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { serveUntilStopped } from '../../../src/daemon/serve.ts';
import { StartOrder } from '../../../src/daemon/start-order.ts';
import { historyFiles } from '../../../src/platform/disk/history-files.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { hostCommands, startedManager } from '../cli/served-cluster.ts';
import { temporaryFolder } from './fixture.ts';

it.each([
  [0, 0],
  [1000, 1000],
  [Number.POSITIVE_INFINITY, 5000],
])('reads no history while guests wait for %d ms', async (adoptedAfterMs, listedAfterMs) => {
  const [clock, order] = [new VirtualClock(), new StartOrder()];
  const beganMs = clock.now();
  const list = async () => [String(clock.now() - beganMs)];
  const listed = order.later({ ...historyFiles('/nowhere'), list }).list();
  void order.follow({ isAdoptingGuests: () => clock.now() - beganMs < adoptedAfterMs }, clock);
  expect(await clock.wait(listed)).toEqual([String(listedAfterMs)]);
});

it('stops without waiting for its guests, and serves no API then', async () => {
  const socketPath = join(await temporaryFolder(), 'api.sock');
  const ended = serveUntilStopped({
    restart: new Promise(() => {}),
    manager: await startedManager(),
    hostCommands,
    log: new SilentLog(),
    socketPath,
    after: new Promise(() => {}),
    stop: async () => {},
  });
  process.emit('SIGTERM');
  expect(await ended).toBe('stopped');
  expect(existsSync(socketPath)).toBe(false);
});
