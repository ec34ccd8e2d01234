// A daemon that is started anew looks after no guest before it has found all of them. A guard that stands still must not
// keep it from that for as long as the leases of the others last.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { clock, launchOf } from '../../support/guests.ts';
import { driverOf, freezeGuards, shell } from '../../support/stand-in.ts';
import { endWithItsGroup, processesWith, tempFolder, until } from './support.ts';

test('a guard that does not answer does not keep the other guests waiting', async () => {
  const runDir = tempFolder();
  const daemon = () => driverOf(shell('while :; do sleep 1; done'), { runDir });
  const guest = await (await daemon()).start(launchOf(null, { deadlineMs: clock.now() + 5000 }));
  await guest.detach();
  for (const pid of processesWith(`${runDir}/`)) endWithItsGroup(pid);
  freezeGuards(runDir);
  const next = await daemon();
  // Just below the 10 s that a guard gets at other times, so that a busy machine passes.
  const found = await Promise.race([next.recover(), sleep(9500, 'nothing yet')]);
  expect(found).not.toBe('nothing yet');
  await until(() => processesWith(`${runDir}/`).length === 0); // without its guard it must not go on
});
