// A file is closed while its device still has something to do for it: the file that is opened next gets its number.

import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { openDiskFile } from '../../../src/platform/disk/disk-file.ts';
import { patiently } from '../patience.ts';
import { cleanUp, temporaryFolder } from './fixture.ts';

const device = vi.hoisted(() => ({ refuse: [] as (() => void)[] }));
vi.mock('node:fs', async (original) => ({
  ...(await original<typeof import('node:fs')>()),
  read: (...args: unknown[]) => {
    const done = args.at(-1) as (error: Error) => void;
    device.refuse.push(() => done(new Error('EIO: i/o error, read')));
  },
}));

it('what it waits for is not done to another file', async () => {
  const folder = await temporaryFolder();
  // A pipe that is full stands for a device that hangs.
  const slow = join(folder, 'slow');
  execFileSync('mkfifo', [slow]);
  const handle = await open(slow, constants.O_RDWR);
  const pipe = openSync(slow, constants.O_RDWR | constants.O_NONBLOCK);
  cleanUp(() => closeSync(pipe));
  expect(() => {
    for (;;) writeSync(pipe, Buffer.alloc(4096));
  }).toThrow(/EAGAIN/);
  const file = await openDiskFile(handle, 'slow');
  // Those of one turn share a call, and the kernel looks at the number for each.
  const writes = [0, 4096].map(
    (at) => new Promise((resolve) => file.write(at, [Buffer.alloc(4096, 'x')], resolve)),
  );
  await pause(100);
  const closed = file.close();
  await pause(100);
  const other = await open(join(folder, 'other'), 'w+');
  cleanUp(() => other.close());
  await other.writeFile('o'.repeat(8192));
  readSync(pipe, Buffer.alloc(65_536));
  expect(await Promise.all(writes)).toEqual([null, null]);
  await closed;
  expect(readFileSync(join(folder, 'other'), 'latin1')).toBe('o'.repeat(8192));
});

it('nobody waits for a read that is refused slowly', async () => {
  const handle = await open(join(await temporaryFolder(), 'slow'), 'w+');
  const file = await openDiskFile(handle, 'slow');
  const outcome = new Promise((resolve) => file.read(0, Buffer.alloc(4096), resolve));
  await vi.waitFor(() => expect(device.refuse).toHaveLength(1), patiently);
  await file.close();
  expect(handle.fd).toBeGreaterThan(0);
  device.refuse[0]?.();
  expect(await outcome).toMatchObject({ kind: 'failed' });
  await vi.waitFor(() => expect(handle.fd).toBe(-1), patiently);
});
