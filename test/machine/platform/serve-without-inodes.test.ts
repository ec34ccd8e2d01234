// The file system of `runDir` has no inode left when the daemon starts: the host is up by then (its votes, copies, guests), only
// its API can not be served yet.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { serveUntilStopped } from '../../../src/daemon/serve.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { hostCommands, startedManager } from '../cli/served-cluster.ts';

test.runIf(process.getuid?.() === 0)('a host whose API socket finds no inode goes on', async () => {
  const place = mkdtempSync(join(tmpdir(), 'no-inodes-'));
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m,nr_inodes=2', 'hf-test', place]);
  writeFileSync(join(place, 'of-somebody-else'), '');
  let isStopped = false;
  const ended = serveUntilStopped({
    restart: new Promise(() => {}),
    manager: await startedManager(),
    hostCommands,
    log: new SilentLog(),
    socketPath: join(place, 'api.sock'),
    stop: async () => {
      isStopped = true;
    },
  }).catch((error: Error) => error.message);
  try {
    const first = await Promise.race([ended, new Promise((go) => setTimeout(go, 1500, 'goes on'))]);
    expect(first).toBe('goes on');
    expect(isStopped).toBe(false);
    process.emit('SIGTERM');
    await ended;
  } finally {
    execFileSync('umount', ['-l', place]);
    rmSync(place, { recursive: true, force: true });
  }
});
