// What a daemon looks at when it seeks the guests of an earlier one: a host may have had thousands of VMs.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createGuestDriver } from '../../../src/qemu/driver.ts';
import { clock, log } from '../../support/guests.ts';
import { tempFolder } from './support.ts';

const looks = vi.hoisted(() => ({ throughProcesses: 0 }));
vi.mock('node:fs/promises', async (importActual) => {
  const actual = await importActual<typeof import('node:fs/promises')>();
  const readdir = (...args: Parameters<typeof actual.readdir>) => {
    if (args[0] === '/proc') looks.throughProcesses += 1;
    return actual.readdir(...args);
  };
  return { ...actual, readdir };
});

test('all processes are looked through once, however many VMs were ever here', async () => {
  const runDir = tempFolder();
  const record = { name: 'vm', epoch: 1, memoryBytes: 1, disks: [], logOffset: 0 };
  const folders = Array.from({ length: 20 }, (_, index) => join(runDir, `vm${index}`));
  for (const [index, folder] of folders.entries()) {
    mkdirSync(folder);
    writeFileSync(join(folder, 'guest.log'), '');
    // Some were running when the machine lost its power.
    if (index % 2 === 0) writeFileSync(join(folder, 'launch.json'), JSON.stringify(record));
  }
  const driver = await createGuestDriver(
    { host: 'host-1', runDir, guardPath: 'none', clock, log, bootImages: {} },
    { accelerator: 'none', program: 'none', hasAgentPort: false, commandLine: () => [] },
  );
  expect(await driver.recover()).toEqual([]);
  expect(looks.throughProcesses).toBe(1);
  expect(folders.filter((folder) => existsSync(join(folder, 'launch.json')))).toEqual([]);
});
