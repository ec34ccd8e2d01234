// A guest that panics runs on, so that it can write its crash dump and reboot.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import { bootImages, disk, events, launchOf, typed } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { qemuDriver } from './hardware-support.ts';
import { tempFolder, until } from './support.ts';

test('a kernel finishes its panic, and reboots if it is set to', {
  timeout: patience,
}, async () => {
  const runDir = tempFolder();
  const rebooting = { ...bootImages.panicking, append: `${bootImages.panicking.append} panic=1` };
  const driver = await qemuDriver({ runDir, bootImages: { rebooting } });
  const guest = await driver.start(
    launchOf((await disk(tempFolder())).socket, { boot: 'rebooting' }),
  );
  const seen = events(guest);
  await until(() => typed(seen, 'dumping'));
  expect(guest.pending).toEqual({ hasPanicked: true });
  await until(() => typed(seen, 'reset'));
  expect([guest.pending, guest.state, typed(seen, 'panicked')]).toEqual([{}, 'running', undefined]);
  // Linux prints this after it has reported the panic and called its dumpers.
  expect(readFileSync(runFiles(runDir, guest.vm).serialLog, 'utf8')).toContain(
    'Rebooting in 1 seconds',
  );
  await guest.kill();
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
