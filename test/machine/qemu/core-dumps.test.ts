import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { guestPid, launchOf } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { tempFolder } from './support.ts';

test('a guest that crashes writes no core, which would take as long as all of its memory does', async () => {
  spawnSync('prlimit', ['--pid', String(process.pid), '--core=unlimited']); // as a service may have it
  const runDir = tempFolder();
  const driver = await driverOf(monitor('reply({ status: "running" });'), { runDir });
  const guest = await driver.start(launchOf(null, { boot: 'disk' }));
  const limits = readFileSync(`/proc/${guestPid(runDir)}/limits`, 'utf8');
  expect(limits).toMatch(/^Max core file size +1 +1 /m);
  await guest.kill();
});
