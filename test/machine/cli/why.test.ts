// `vm why` and `host why`, against a real API server with a fake manager.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { serveApi } from '../../../src/api/server/server.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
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

it('answers in the first line, and puts each command on a line of its own', async () => {
  const { run } = await served();
  const { out, status } = await run('vm why web');
  const lines = out.split('\n');
  expect(status).toBe(0);
  expect(lines[0]).toMatch(/^VM web is down: .*it.*failed\.$/);
  expect(out).not.toContain('\u001b');
  expect(out).toMatch(/Since +2026-01-31 11:55:00 UTC \(5 min ago\)/);
  expect(lines).toContain('    holdfast vm stop web');
  expect(out).toContain('h1 sees only a part of the cluster');
  expect(JSON.parse((await run('vm why web -o json')).out)).toMatchObject({ reason: 'retry' });
  expect((await run('vm why other')).status).toBe(1);
  expect((await run('host why h2')).out).toMatch(/^h2 is down\.\n.*HA network +not seen by h1/s);
});

it('points to `vm why` when a start is refused', async () => {
  const { manager, run } = await served();
  await run('vm create web --memory 1GiB --disk 1GiB');
  manager.startVm = () => Promise.reject(new HoldfastError('no-capacity', 'No host', { todo: '' }));
  expect((await run('vm start web')).err).toContain('No host\n`holdfast vm why web` says more.\n');
});

it('points to `vm why` below the list only while a VM is held up', async () => {
  const { manager, run } = await served();
  await run('vm create web --memory 1GiB --disk 1GiB');
  expect((await run('vm list')).out).not.toContain('vm why');
  const vms = manager.vms();
  manager.vms = () => vms.map((vm) => ({ ...vm, protection: { status: 'protected' } }));
  expect((await run('vm list')).out).toContain('`holdfast vm why NAME`');
});
