// A guest that panics runs on until it has written its crash dump.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Clock } from '../../../src/ports/clock.ts';
import { runUntilDumped } from '../../../src/qemu/guest/crash-dump.ts';
import type { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import { bootImages, clock, disk, events, launchOf, typed } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { qemuDriver } from './hardware-support.ts';
import { tempFolder, until } from './support.ts';

test('a kernel finishes its panic before the guest counts as crashed', {
  timeout: patience,
}, async () => {
  const runDir = tempFolder();
  const halting = { ...bootImages.panicking, append: `${bootImages.panicking.append} panic=0` };
  const driver = await qemuDriver({ runDir, bootImages: { halting } });
  const guest = await driver.start(
    launchOf((await disk(tempFolder())).socket, { boot: 'halting' }),
  );
  const seen = events(guest);
  await until(() => typed(seen, 'dumping'));
  await expect(guest.machineState()).rejects.toThrow('has panicked');
  await until(() => typed(seen, 'panicked'));
  // Linux prints this after it has reported the panic and called its dumpers.
  expect(readFileSync(runFiles(runDir, guest.vm).serialLog, 'utf8')).toContain('end Kernel panic');
  await guest.kill();
});

test('the wait lasts for as long as the guest writes', async () => {
  let writes = 0;
  const execute = async () => [{ stats: { wr_operations: Math.min(++writes, 40) } }];
  const instant: Clock = { ...clock, after: (_, callback) => clock.after(0, callback) };
  await runUntilDumped({ execute } as unknown as QmpClient, instant);
  expect(writes).toBeGreaterThan(40);
});

test('a guest that announces its dump is left to reboot by itself', async () => {
  const program = monitor(`
    reply({});
    if (execute === 'query-status') for (const event of ['GUEST_CRASHLOADED', 'RESET']) say({ event });`);
  const guest = await (await driverOf(program, { runDir: tempFolder() })).start(launchOf(null));
  const seen = events(guest);
  await until(() => typed(seen, 'reset'));
  expect(seen.map(({ type }) => type)).toEqual(['dumping', 'reset']);
  await guest.kill();
});
