// When the keeper's process ends. The test takes the place of its daemon, and of the guard of one guest.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { dismissKeeper } from '../../src/daemon/keeper/keeper-link.ts';
import { keeperSocket } from '../../src/daemon/keeper/messages.ts';
import { jsonLine } from '../../src/platform/net/json-lines.ts';
import { patienceMs, patiently } from '../machine/patience.ts';

const program = join(import.meta.dirname, '../../dist/program/keeper.cjs');
/** Nothing ends by its time limit while a test waits. */
const neverMs = 2 * patienceMs;
const times = { graceMs: neverMs, silentAfterMs: neverMs, hungAfterMs: neverMs, regainMs: neverMs };

/** Resolves when the keeper holds the lock of a guest whose daemon has ended. */
async function holding() {
  const runDir = mkdtempSync(join(tmpdir(), 'hf-keeper-'));
  mkdirSync(join(runDir, 'vm'));
  const guard = createServer((socket) => socket.on('error', () => {}));
  guard.listen(join(runDir, 'vm', 'guard.sock'));
  const env = { NODE_OPTIONS: '' };
  const keeper = spawn(process.execPath, [program, runDir], { stdio: 'ignore', env });
  const ended = once(keeper, 'exit');
  onTestFinished(() => {
    keeper.kill('SIGKILL');
    guard.close();
    rmSync(runDir, { recursive: true, force: true });
  });
  await vi.waitUntil(() => existsSync(keeperSocket(runDir)), patiently);
  const pulseOnce = async (build: string, lease: string): Promise<Socket> => {
    const briefing = { pid: process.pid, build, credentials: {}, addresses: {} };
    const pulse = { ...times, leaseMs: 4000, locks: [['vm', 1, lease]], voters: [] };
    const daemon = connect(keeperSocket(runDir));
    daemon.write(jsonLine({ briefing, pulse }));
    await once(daemon, 'data');
    return daemon.on('error', () => {});
  };
  // The socket's file exists a moment before the keeper listens.
  (await vi.waitFor(() => pulseOnce('old', 'renewed'), patiently)).destroy();
  const [toGuard] = (await once(guard, 'connection')) as [Socket];
  return { runDir, ended, toGuard, pulseOnce };
}

it('serves a daemon of another build until its leases are renewed, and then makes way', async () => {
  const { ended, pulseOnce } = await holding();
  await pulseOnce('new', 'lapsed');
  await pulseOnce('new', 'lapsed');
  await pulseOnce('new', 'renewed');
  await expect(ended).resolves.toBeDefined();
});

it('exits when its last guest does', async () => {
  const { ended, toGuard } = await holding();
  toGuard.write('exited signal 9\n');
  await expect(ended).resolves.toBeDefined();
});

it('exits when a daemon in a crash loop dismisses it', async () => {
  const { ended, runDir } = await holding();
  dismissKeeper(runDir);
  await expect(ended).resolves.toBeDefined();
});

it('exits when its directory is gone', async () => {
  const { ended, runDir } = await holding();
  rmSync(runDir, { recursive: true });
  await expect(ended).resolves.toBeDefined();
});
