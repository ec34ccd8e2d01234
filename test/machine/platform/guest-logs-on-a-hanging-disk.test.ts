// The device with the logs of guests hangs: each call to it keeps a thread of this process for good.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { keepRunDir } from '../../../src/daemon/upkeep/guest-logs.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { patiently } from '../patience.ts';
import { cleanUp, temporaryFolder } from './fixture.ts';

const calls = vi.hoisted(() => ({ underWay: 0 }));
vi.mock('../../../src/platform/linux/fallocate.ts', () => ({
  punchHole: () => {
    calls.underWay += 1;
  },
}));

it('is not asked more and more', async () => {
  const runDir = await temporaryFolder();
  const folder = join(runDir, 'vm1');
  mkdirSync(folder);
  for (const name of ['launch.json', 'guest.log']) writeFileSync(join(folder, name), '{}');
  writeFileSync(join(folder, 'serial.log'), Buffer.alloc(34 * 2 ** 20, 1));
  vi.useFakeTimers({ toFake: ['setInterval'] });
  cleanUp(() => vi.useRealTimers());
  const logs = keepRunDir(runDir, new SilentLog());
  cleanUp(() => logs.stop());
  await vi.waitFor(() => expect(calls.underWay).toBe(1), patiently);
  for (let minute = 0; minute < 3; minute += 1) {
    vi.advanceTimersByTime(60_000);
    await pause(100);
  }
  expect(calls.underWay).toBe(1);
});
