// A host that can make no more processes (pids.max, pid_max, ENOMEM of fork): a start fails there, and must end, because the VM's
// lock is given back only then and another host may be able to start it.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { launchOf } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { patiently } from '../patience.ts';
import { tempFolder } from './support.ts';

const host = vi.hoisted(() => ({ hasProcesses: true }));
vi.mock('node:child_process', async (original) => {
  const real = await original<typeof import('node:child_process')>();
  // Node tells EAGAIN of fork(2) as it tells ENOENT of exec(2): by the event `error`.
  const spawn = (program: string, ...rest: []) =>
    real.spawn(host.hasProcesses ? program : '/nonexistent/EAGAIN', ...rest);
  return { ...real, spawn };
});
vi.mock('../../../src/platform/linux/spawn.ts', async (original) => {
  const real = await original<typeof import('../../../src/platform/linux/spawn.ts')>();
  const spawnDetached = (command: string[], ...rest: []) =>
    real.spawnDetached(host.hasProcesses ? command : ['/nonexistent/EAGAIN'], ...rest);
  return { spawnDetached };
});

test.each([
  ['that never ran there', false],
  ['that ran there before', true],
])('a host without processes refuses a VM %s', async (_, ranBefore) => {
  const driver = await driverOf(monitor('reply({ status: "running" });'), {
    runDir: tempFolder(),
  });
  const launch = () => launchOf(null, { boot: 'disk' });
  if (ranBefore) await (await driver.start(launch())).kill();
  host.hasProcesses = false;
  const start = driver.start(launch()).then(
    () => 'started',
    (error: { code: string }) => error.code,
  );
  const outcome = await Promise.race([
    start,
    sleep(patiently.timeout, 'the start does not end', { ref: false }),
  ]);
  host.hasProcesses = true;
  await start;
  expect(outcome).toBe('guest-failed');
});
