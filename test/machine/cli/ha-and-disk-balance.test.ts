// `holdfast ha`, and the disks' part of `cluster balance`, against a real API server with a fake manager.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { serveApi } from '../../../src/api/server/server.ts';
import { hostId } from '../../../src/model/ids.ts';
import { FakeManager, silentLog } from './fake-manager.ts';
import { runCaptured } from './run-cli.ts';

async function served() {
  const folder = mkdtempSync(join(tmpdir(), 'hf-cli-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const socketPath = join(folder, 'api.sock');
  const manager = new FakeManager();
  const hostCommands = {
    createToken: async () => '',
    shareCaKey: async () => ({ added: [], holders: [] }),
  };
  const server = await serveApi({ socketPath, manager, hostCommands, log: silentLog });
  onTestFinished(() => server.close());
  const run = (line: string) => runCaptured([...line.split(' '), '--socket', socketPath]);
  return { manager, run };
}

it('disarms HA with an expiry, and arms it', async () => {
  const { run } = await served();
  expect((await run('ha disarm --for 31d')).status).toBe(2);
  expect((await run('ha disarm --for 0s')).status).toBe(2);
  expect((await run('ha disarm --for 1h30m')).out).toContain('until 2026-01-31 13:30:00 UTC');
  expect((await run('ha status')).out).toMatch(/HA:? +disarmed/);
  expect(JSON.parse((await run('ha arm -o json')).out)).toMatchObject({
    armed: true,
    pendingOn: [],
  });
});

it('sets the timing profile, and refuses an unknown one', async () => {
  const { run } = await served();
  expect((await run('ha timing quick')).status).toBe(2);
  expect((await run('ha timing fast')).out).toContain('can pause them');
  expect((await run('ha status')).out).toMatch(/Timing:? +fast/);
  const back = JSON.parse((await run('ha timing default -o json')).out);
  expect(back).toMatchObject({ timingProfile: 'default' });
});

it('shows the plan for disks, and fails if one of its moves does', async () => {
  const { manager, run } = await served();
  const places = {
    from: hostId('h1'),
    fromDevices: ['main'],
    to: hostId('h4'),
    toDevices: ['ssd'],
  };
  const moves = [{ disk: 'web/disk0', sizeBytes: 2 ** 30, ...places }];
  const idle = { moves, isRunning: false, blocker: null, error: null };
  manager.diskBalances = [idle, { ...idle, isRunning: true }, { ...idle, error: 'h4 is full' }];
  expect((await run('cluster balance')).out).toMatch(/web\/disk0 .* h1 \(main\) +h4 \(ssd\)/);
  expect(await run('cluster balance --only disks --apply')).toMatchObject({
    status: 1,
    err: expect.stringContaining('h4 is full'),
  });
  expect((await run('cluster balance --auto-disks on')).out).toBe(
    'Automatic balancing of disks is on.\n',
  );
});
