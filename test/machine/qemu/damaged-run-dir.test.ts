// A daemon finds what is left of a guest that is no more, on a device that can not be trusted any more either.

import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createGuestDriver } from '../../../src/qemu/driver.ts';
import { clock, log } from '../../support/guests.ts';
import { tempFolder } from './support.ts';

const device = vi.hoisted(() => ({ isReadOnly: false }));
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const rm: typeof real.rm = async (path, options) => {
    if (device.isReadOnly)
      throw new Error(`EROFS: read-only file system, unlink '${String(path)}'`);
    await real.rm(path, options);
  };
  return { ...real, rm };
});

/** `boot`: of the machine, when the guest was started. */
function leftovers(boot?: string): string {
  const runDir = tempFolder();
  mkdirSync(join(runDir, 'vm1'));
  const record = { name: 'vm', epoch: 1, memoryBytes: 1, disks: [], logOffset: 0, boot };
  writeFileSync(join(runDir, 'vm1', 'launch.json'), JSON.stringify(record));
  return runDir;
}

async function found(runDir: string) {
  const driver = await createGuestDriver(
    { host: 'host-1', runDir, guardPath: 'none', clock, log, bootImages: {} },
    { accelerator: 'none', program: 'none', hasAgentPort: false, commandLine: () => [] },
  );
  return driver.recover();
}

test('files that can not be removed keep no daemon from its start', async () => {
  device.isReadOnly = true;
  expect(await found(leftovers())).toEqual([]);
  device.isReadOnly = false;
});

test('a guest of an earlier boot has ended, though its log can not be asked', async () => {
  const runDir = leftovers('an earlier one');
  symlinkSync('guest.log', join(runDir, 'vm1', 'guest.log')); // it can not be opened
  expect(await found(runDir)).toEqual([]);
});
