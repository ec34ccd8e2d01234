// QEMU repeats what was not answered when the daemon is back, and what it has held back meanwhile, also a TRIM. The disk may
// have become thick since it connected last: an error would reach the guest.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { createStreams } from '../../../src/platform/net/streams.ts';
import { serveNbd } from '../../../src/storage/export/nbd/server.ts';
import { MemoryLog } from './fixture.ts';
import { MemoryDevice } from './memory-device.ts';

const folder = mkdtempSync(join(tmpdir(), 'holdfast-trim-'));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

it('lets QEMU trim a disk that became thick before the daemon was restarted', async () => {
  const path = join(folder, 'disk.sock');
  const device = new MemoryDevice(1024 * 1024);
  const serve = () =>
    serveNbd({ streams: createStreams(), path, exportName: 'disk0', device, log: new MemoryLog() });
  const before = await serve();
  const node = {
    driver: 'nbd',
    server: { type: 'unix', path },
    'reconnect-delay': 3600,
    discard: 'unmap',
  };
  const qemu = spawn('qemu-io', ['-d', 'unmap', `json:${JSON.stringify(node)}`]);
  let said = '';
  for (const stream of [qemu.stdout, qemu.stderr]) stream.on('data', (text) => (said += text));
  const until = async (condition: () => boolean) => {
    while (!condition()) await new Promise((resolve) => setTimeout(resolve, 10));
  };
  try {
    qemu.stdin.write('discard 0 64k\n');
    await until(() => said.includes('discard 65536/65536'));
    device.canUnmap = false; // its policy is thick now, and it has been copied to thick components
    qemu.stdin.write('discard 0 64k\n');
    await until(() => said.split('discard 65536/65536').length === 3);
    await before.close(); // the daemon is upgraded
    qemu.stdin.write('discard 0 64k\n'); // the guest trims meanwhile
    await new Promise((resolve) => setTimeout(resolve, 300));
    const after = await serve();
    await until(() => said.includes('failed') || said.split('discard 65536/65536').length === 4);
    await after.close();
  } finally {
    qemu.kill('SIGKILL');
  }
  expect(said).not.toContain('failed');
});
