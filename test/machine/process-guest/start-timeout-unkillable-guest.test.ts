// A start that takes too long, and whose processes can not be ended for a while: storage that has gone away holds them.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { launchOf, logged } from '../../support/guests.ts';
import { driverOf, freezeGuards, shell } from '../../support/stand-in.ts';
import { processesWith, tempFolder, until } from '../qemu/support.ts';
import { lateFastClock } from './fast-clock.ts';

test('a start that took too long fails as soon as its processes have ended', async () => {
  const runDir = tempFolder();
  const pidFile = join(tempFolder(), 'held');
  // Never speaks QMP; a part of it outlives its guard, as a process does that waits for its storage.
  const script = `setsid sleep 1000 & echo $! > ${pidFile}; while :; do sleep 1; done`;
  const clock = lateFastClock();
  const driver = await driverOf(shell(script), { runDir, clock });
  let outcome: unknown = null;
  const start = driver.start(launchOf(null)).catch((error: unknown) => {
    outcome = error;
  });
  await until(() => existsSync(pidFile) && readFileSync(pidFile, 'latin1').endsWith('\n'));
  const held = Number(readFileSync(pidFile, 'latin1'));
  await sleep(2000); // the driver has spoken with the guard
  freezeGuards(runDir);
  clock.speedUp();
  // The start times out, and so do two attempts to kill the guest.
  await until(() => logged.filter((line) => line.includes('whose start failed')).length >= 2);
  expect(outcome).toBe(null); // one of its processes is still there
  process.kill(held, 'SIGKILL');
  await start;
  expect(outcome).toMatchObject({ code: 'guest-failed' });
  expect(String(outcome)).toContain('did not respond within');
  // And it may be tried again.
  expect(processesWith(`${runDir}/`)).toEqual([]);
});
