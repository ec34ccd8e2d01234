// `vm migrate` and `vm migrations`, against the fake manager over a real socket.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { serveApi } from '../../../src/api/server/server.ts';
import { FakeManager, silentLog } from './fake-manager.ts';
import type { FakeMigrations } from './fake-migrations.ts';
import { runCaptured } from './run-cli.ts';

const MiB = 2 ** 20;
const progress = {
  totalBytes: 100 * MiB,
  sentBytes: 70 * MiB,
  remainingBytes: 50 * MiB,
  bytesPerSecond: 10 * MiB,
  throttlePercent: 20,
};

let folder: string;
let server: Awaited<ReturnType<typeof serveApi>>;
let manager: FakeManager;
let migrations: FakeMigrations;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'hf-migrate-'));
  manager = new FakeManager();
  migrations = manager.migrations;
  const hostCommands = {
    createToken: async () => '',
    shareCaKey: async () => ({ added: [], holders: [] }),
  };
  const socketPath = join(folder, 'api.sock');
  server = await serveApi({ socketPath, manager, hostCommands, log: silentLog });
});
afterEach(async () => {
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});

const cli = (line: string, errIsTerminal = false) =>
  runCaptured(['vm', ...line.split(' '), '--socket', join(folder, 'api.sock')], { errIsTerminal });

it('passes its options on, and shows the progress and the result', async () => {
  migrations.steps.unshift({ phase: 'copying', progress });
  const line = 'migrate web --to h3 --bandwidth 10MiB/s --no-auto-converge --move-replicas';
  const { status, out, err } = await cli(line, true);
  const limits = { bandwidthBytesPerSecond: 10 * MiB, autoConverge: false };
  expect(migrations.calls).toEqual([['start', 'web', { to: 'h3', ...limits, moveReplicas: true }]]);
  expect(err).toMatch(/web to h3 \[#{8}\.{8}\] .* copying, 50%, 10 ?MiB\/s, guest slowed by 20%/);
  expect(out).toContain('Migrated VM web from host-1 to h3 in 3.2 s, paused for 80 ms.');
  expect(status).toBe(0);
});

it('shows a migration in the list of VMs, the VM and the status', async () => {
  await cli('create web --memory 96MiB --disk 1MiB');
  const [queued] = await migrations.start('web', {});
  const migration = { ...queued!, phase: 'copying', progress } as const;
  manager.known.set('web', { ...manager.vm('web'), migration });
  const status = { ...manager.status(), migrations: [migration] };
  manager.status = () => status;
  expect((await cli('list')).out).toContain('migrating to host-2: copying, 50%');
  expect((await cli('show web')).out).toMatch(/Migration +to host-2 \(user\): copying, 50%/);
  const { out } = await runCaptured(['cluster', 'status', '--socket', join(folder, 'api.sock')]);
  expect(out).toMatch(/MIGRATING .*\nweb +host-1 +host-2 +user .* copying +50%/);
});

it('fails with the reason, also in JSON', async () => {
  migrations.steps = [{ phase: 'failed', error: 'host-2 stopped responding' }];
  const { status, out, err } = await cli('migrate web -o json');
  expect(JSON.parse(out)).toMatchObject([{ name: 'web', phase: 'failed' }]);
  expect(JSON.parse(err).error).toMatchObject({
    code: 'migration-failed',
    message: 'VM web was not migrated to host-2: host-2 stopped responding',
  });
  expect(status).toBe(1);
});

it('cancels the migration at Ctrl-C', async () => {
  migrations.steps = [];
  const others = process.listeners('SIGINT');
  const outcome = cli('migrate web');
  await vi.waitFor(() => expect(migrations.calls).toHaveLength(1));
  process.listeners('SIGINT').find((listener) => !others.includes(listener))?.('SIGINT');
  const { status, err } = await outcome;
  expect(migrations.calls[1]).toEqual(['cancel', 'web']);
  expect(err).toContain('error: The migration of VM web to host-2 was cancelled.');
  expect(status).toBe(1);
});

it('queues a migration without waiting, lists it and cancels it', async () => {
  expect((await cli('migrate web --no-wait')).out).toContain('Queued the migration of VM web');
  expect((await cli('migrations')).out).toMatch(/web +host-1 +host-2 +user .* queued/);
  expect((await cli('migrate web --cancel --to h2')).status).toBe(2);
  expect((await cli('migrate web --bandwidth 5')).status).toBe(2);
  expect((await cli('migrate web --cancel')).status).toBe(0);
  expect(migrations.calls.map(([call]) => call)).toEqual(['start', 'cancel']);
});
