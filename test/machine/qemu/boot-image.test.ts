// Boot images may be on storage that all hosts see. Where that hangs, a start that waits for it keeps the VM from every
// other host.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createGuestDriver } from '../../../src/qemu/driver.ts';
import { log } from '../../support/guests.ts';
import { quick } from '../../support/stand-in.ts';
import { tempFolder, until } from './support.ts';

const storage = vi.hoisted(() => ({ hangs: false }));
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  // A thread that waits for what was mounted there waits on when something else is.
  const access = (path: string) => (storage.hangs ? new Promise(() => {}) : real.access(path));
  return { ...real, access };
});

test('a boot image whose storage does not answer is a problem, until something else is mounted there', async () => {
  const folder = tempFolder();
  const [kernel, looks, hangs] = ['vmlinuz', 'looks', 'hangs'].map((name) => join(folder, name));
  for (const path of [kernel, looks, hangs]) writeFileSync(path as string, '');
  const { PATH } = process.env;
  const stat = `#!/bin/sh\necho >> ${looks}\n[ -e ${hangs} ] && exec sleep 1000\nPATH='${PATH}' exec stat "$@"\n`;
  writeFileSync(join(folder, 'stat'), stat, { mode: 0o700 });
  vi.stubEnv('PATH', `${folder}:${PATH}`);
  storage.hangs = true;
  const driver = await createGuestDriver(
    {
      host: 'host-1',
      runDir: folder,
      guardPath: 'guard',
      clock: quick,
      log,
      bootImages: { linux: { kernel: kernel as string, append: '' } },
    },
    { accelerator: 'none', program: 'sh', hasAgentPort: false, commandLine: () => [] },
  );
  const problems = await Promise.all([driver.bootProblem('linux'), driver.bootProblem('linux')]);
  for (const problem of [...problems, await driver.bootProblem('linux')]) {
    expect(problem).toContain('is not responding');
  }
  storage.hangs = false;
  rmSync(hangs as string);
  await until(async () => (await driver.bootProblem('linux')) === null);
  expect(readFileSync(looks as string, 'utf8')).toBe('\n\n'); // one at a time
});
