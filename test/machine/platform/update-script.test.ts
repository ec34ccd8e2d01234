// The update script of a real host, and the search for old code.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { hostSoftware } from '../../../src/daemon/software/host-software.ts';
import { testFolder } from '../cli/run-cli.ts';
import { patiently } from '../patience.ts';

function host(script: string | null) {
  const folder = testFolder();
  const path = join(folder, 'update.sh');
  if (script !== null) writeFileSync(path, `#!/bin/sh\ncd ${folder}\n${script}\n`, { mode: 0o700 });
  const config = {
    file: join(folder, 'config.yaml'),
    dataDir: folder,
    runDir: join(folder, 'run'),
  };
  return { folder, path, daemon: () => hostSoftware(config) };
}

it('runs a script once and one at a time, and a later daemon gets its outcome', async () => {
  const { folder, daemon } = host(`echo began | tee -a runs
    until [ -e go ] || [ ! -e update.sh ]; do sleep 0.05; done; echo "$NODE_OPTIONS failed" >&2; exit 3`);
  expect(await daemon().runScript('a')).toBe('running');
  expect(await daemon().runScript('b')).toBe('running');
  writeFileSync(join(folder, 'go'), '');
  await expect.poll(() => daemon().runScript('a'), patiently).toEqual({ status: 3 });
  expect(await daemon().output()).toBe('began\n failed\n');
  await expect.poll(() => daemon().runScript('b'), patiently).toEqual({ status: 3 });
  expect(readFileSync(join(folder, 'runs'), 'utf8')).toBe('began\nbegan\n');
});

it('takes a script for lost if its shell was killed', async () => {
  const { daemon } = host('kill -9 $PPID');
  await expect.poll(() => daemon().runScript('a'), patiently).toBe('lost');
});

it('runs no script that others can change, and no upgrade outside the service', async () => {
  const { path, daemon } = host('true');
  chmodSync(path, 0o722);
  await expect(daemon().runScript('a')).rejects.toThrow('only root can change');
  rmSync(path);
  expect(await daemon().means()).toMatchObject({ canReboot: false });
  await expect(daemon().runScript('a')).rejects.toThrow('only the systemd service');
});

it('finds a guest whose program was replaced', async () => {
  const { folder, daemon } = host(null);
  const [program, vm] = [join(folder, 'program'), 'ab'.repeat(16)];
  copyFileSync('/bin/sh', program);
  const child = spawn(program, ['-c', 'echo; read line', join(folder, 'run', vm, 'qmp.sock')]);
  onTestFinished(() => void child.kill());
  // At the event `spawn`, the kernel may not have set the command line yet.
  await once(child.stdout, 'data');
  expect(await daemon().oldGuests()).toEqual([]);
  rmSync(program);
  expect(await daemon().oldGuests()).toEqual([vm]);
});
