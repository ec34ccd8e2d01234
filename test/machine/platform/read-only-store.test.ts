// A host whose main device has become read-only (ext4 with errors=remount-ro) starts without a store; it does start.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { openLocalDisk } from '../../../src/platform/disk/disk.ts';
import { patiently } from '../patience.ts';

test.runIf(process.getuid?.() === 0)(
  'opens the folder of a store on a device that is read-only',
  async () => {
    const place = mkdtempSync(join(tmpdir(), 'read-only-'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'hf-test', place]);
    try {
      const folder = join(place, 'store');
      mkdirSync(folder);
      (await openLocalDisk(folder)).close();
      // The store's lock file is closed in the background, and keeps the mount busy until then.
      const remount = () => execFileSync('mount', ['-o', 'remount,ro', place], { stdio: 'pipe' });
      await vi.waitFor(remount, patiently);
      const disk = await openLocalDisk(folder);
      await expect(disk.open('x', { create: true })).rejects.toThrow('EROFS');
      disk.close();
    } finally {
      execFileSync('umount', ['-l', place]);
      rmSync(place, { recursive: true, force: true });
    }
  },
);
