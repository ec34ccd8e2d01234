// While a process maps a file whose storage hangs, the kernel keeps whoever asks for its arguments waiting, as `ps` does.

import { once } from 'node:events';
import { expect, test, vi } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import { qmpChardev } from '../../../src/qemu/command-line.ts';
import { vmsWithProcesses } from '../../../src/qemu/processes.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { run, tempFolder } from './support.ts';

const stuck = vi.hoisted(() => ({ pid: 0, asked: 0 }));
vi.mock('../../../src/platform/linux/proc-file.ts', async (original) => {
  const real = await original<typeof import('../../../src/platform/linux/proc-file.ts')>();
  const readProcFile = (path: string) => {
    if (!path.startsWith(`/proc/${stuck.pid}/`)) return real.readProcFile(path);
    stuck.asked += 1;
    return new Promise(() => {});
  };
  return { readProcFile };
});

test('a process that does not tell its arguments hides no guest, and is asked once', async () => {
  const runDir = tempFolder();
  const guest = async (name: string) => {
    const files = runFiles(runDir, vmId(name));
    const child = run('sh', ['-c', 'echo; while :; do sleep 1; done', 'guest', qmpChardev(files)]);
    await once(child.stdout ?? child, 'data'); // a process has no arguments until its exec is complete
    return child;
  };
  stuck.pid = (await guest('vm1')).pid as number;
  await guest('vm2');
  for (let round = 0; round < 3; round += 1) {
    expect([...(await vmsWithProcesses(runDir))]).toEqual(['vm2']);
  }
  expect(stuck.asked).toBe(1);
});
