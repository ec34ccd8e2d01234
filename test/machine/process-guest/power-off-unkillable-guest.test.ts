// A guest that its user wants off, and that can not be ended for a while because its storage has gone away. Its daemon is
// restarted before that comes back.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clock, events, launchOf, typed } from '../../support/guests.ts';
import { driverOf, freezeGuards, quick, shell } from '../../support/stand-in.ts';
import { tempFolder, until } from '../qemu/support.ts';
import { fastClock } from './fast-clock.ts';

test('a power-off that outlasts its daemon is reported as a clean exit by the next one', async () => {
  const runDir = tempFolder();
  const pidFile = join(tempFolder(), 'held');
  // A part of it outlives its guard, as a process does that waits for its storage.
  const script = `setsid sleep 1000 & echo $! > ${pidFile}; wait`;
  const fast = fastClock();
  const driver = await driverOf(shell(script), { runDir, clock: fast });
  const guest = await driver.start(launchOf(null, { deadlineMs: clock.now() + 1500 }));
  await until(() => existsSync(pidFile) && readFileSync(pidFile, 'latin1').endsWith('\n'));
  freezeGuards(runDir);
  fast.speedUp();
  await expect(guest.powerOff()).rejects.toMatchObject({ code: 'timeout' });
  await guest.detach(); // the daemon ends
  const [found] = await (await driverOf(shell(script), { runDir, clock: quick })).recover();
  if (found === undefined) throw new Error('it is not found');
  const seen = events(found);
  process.kill(Number(readFileSync(pidFile, 'latin1')), 'SIGKILL');
  const exited = await until(() => typed(seen, 'exited'));
  expect(exited).toMatchObject({ clean: true });
});
