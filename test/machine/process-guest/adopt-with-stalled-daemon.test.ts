// A daemon that stands still for a moment while it seeks the guests of the one before it: their guards have long answered.

import { expect, test } from 'vitest';
import type { Clock } from '../../../src/ports/clock.ts';
import { clock, guestPid, launchOf } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { stateOf, tempFolder } from '../qemu/support.ts';

const standStill = (ms: number) =>
  void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test.each([0, 2000])('its guests go on (%i ms)', async (ms) => {
  const runDir = tempFolder();
  const guest = await (await driverOf(monitor('reply({})'), { runDir })).start(
    launchOf(null, { boot: 'disk' }),
  );
  const pid = guestPid(runDir);
  await guest.detach();
  let times = 0;
  const slow: Clock = {
    ...clock,
    after(delayMs, callback) {
      const timer = clock.after(delayMs, callback);
      times += 1;
      if (times === 1 && ms > 0) standStill(ms); // as by SIGSTOP, or for want of memory
      return timer;
    },
  };
  const found = await (await driverOf(monitor('reply({})'), { runDir, clock: slow })).recover();
  expect([found.length, stateOf(pid) !== null]).toEqual([1, true]);
  await found[0]?.kill();
});
