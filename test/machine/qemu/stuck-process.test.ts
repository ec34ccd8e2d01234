// While a process maps a file whose storage hangs, the kernel keeps whoever asks for its arguments waiting, as `ps` does.

import { expect, test, vi } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import { qmpChardev } from '../../../src/qemu/command-line.ts';
import { vmsWithProcesses } from '../../../src/qemu/processes.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { run, tempFolder } from './support.ts';

const stuck = vi.hoisted(() => ({ pid: 0, asked: 0 }));
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const readFile = (path: string, ...others: []) => {
    if (!path.startsWith(`/proc/${stuck.pid}/`)) return real.readFile(path, ...others);
    stuck.asked += 1;
    return new Promise(() => {});
  };
  return { ...real, readFile };
});

test('a process that does not tell its arguments hides no guest, and is asked once', async () => {
  const runDir = tempFolder();
  const guest = (name: string) => {
    const files = runFiles(runDir, vmId(name));
    return run('sh', ['-c', 'while :; do sleep 1; done', 'guest', qmpChardev(files)]);
  };
  stuck.pid = guest('vm1').pid as number;
  guest('vm2');
  for (let round = 0; round < 3; round += 1) {
    expect([...(await vmsWithProcesses(runDir))]).toEqual(['vm2']);
  }
  expect(stuck.asked).toBe(1);
});
