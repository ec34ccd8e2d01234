// A daemon that has ended leaves its process, whatever it still waits for: its successor is started only then, and the
// guests have no disks meanwhile.

import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { cleanUp, compiled, temporaryFolder } from './fixture.ts';

async function daemonThat(does: string, env = {}): Promise<ChildProcessWithoutNullStreams> {
  const folder = dirname(await compiled('platform/log.ts'));
  symlinkSync(resolve(import.meta.dirname, '../../../node_modules'), join(folder, 'node_modules'));
  const program = join(folder, 'ended.js');
  writeFileSync(program, `import { leaveProcess } from './log.js';\n${does}`);
  const child = spawn(process.execPath, [program], { env: { ...process.env, ...env } });
  cleanUp(() => child.kill('SIGKILL'));
  return child;
}

it('a look at storage that hangs does not keep the process of a daemon that has ended', async () => {
  const bin = await temporaryFolder();
  // Part of it lives on when it is killed, as all of it does where the kernel waits for a device.
  writeFileSync(join(bin, 'stat'), `#!/bin/sh\nsleep 1000 &\necho $! > ${bin}/pid\nwait\n`, {
    mode: 0o700,
  });
  cleanUp(() => process.kill(Number(readFileSync(join(bin, 'pid'), 'utf8'))));
  const looks = dirname(await compiled('qemu/path-probes.ts'));
  const child = await daemonThat(
    `import { PathProbes } from '${looks}/path-probes.js';
    const after = (ms, callback) => {
      const timer = setTimeout(callback, ms / 10);
      return { cancel: () => clearTimeout(timer) };
    };
    console.error(JSON.stringify(await new PathProbes({ after }).probe('/')));
    leaveProcess();`,
    { PATH: `${bin}:${process.env['PATH']}` },
  );
  const [said] = await once(child.stderr, 'data');
  expect(String(said)).toContain('is not responding');
  expect(await once(child, 'exit')).toEqual([0, null]);
});

it('nor does a thread of it that waits for such storage', async () => {
  const hangs = join(await temporaryFolder(), 'hangs');
  execFileSync('mkfifo', [hangs]); // whoever opens it waits until somebody writes
  const child = await daemonThat(
    `import { open } from 'node:fs';
    open('${hangs}', 'r', () => {});
    process.exitCode = 3;
    leaveProcess();`,
  );
  expect(await once(child, 'exit')).toEqual([3, null]);
});
