// The commands for maintenance and shutdown, against a real API server with a fake manager.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { serveApi } from '../../../src/api/server/server.ts';
import { hostId, vmId } from '../../../src/model/ids.ts';
import { emptyHost } from './fake-maintenance.ts';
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

it('`maintenance on` waits while VMs move, and fails for one that cannot', async () => {
  const { manager, run } = await served();
  const web = { vm: vmId('1'), name: 'web', to: null, percent: null, problem: null };
  const host = emptyHost('h1', true);
  const set = vi.spyOn(manager.maintenance, 'set');
  set.mockResolvedValue({ ...host, vms: [{ ...web, state: 'migrating', to: hostId('h2') }] });
  vi.spyOn(manager.maintenance, 'status').mockResolvedValue({
    ...host,
    vms: [{ ...web, state: 'blocked', problem: 'h2 is full' }],
  });
  expect(await run('host maintenance on h1')).toEqual({
    status: 1,
    err: 'emptying h1: 1 VM left, web to h2 ...\n',
    out: expect.stringMatching(/still runs 1 VM.*web +blocked +h2 is full/s),
  });
  const background = await run('host maintenance on h1 --no-wait --force --evacuate-data');
  expect(background).toMatchObject({ status: 0, err: '' });
  expect(set).toHaveBeenLastCalledWith('h1', { on: true, force: true, evacuateData: true });
});

it('`ok-to-stop` answers by its exit status and as JSON', async () => {
  const { manager, run } = await served();
  const yes = await run('host ok-to-stop h1 h2 -o json');
  expect([yes.status, JSON.parse(yes.out)]).toMatchObject([0, { ok: true, hosts: ['h1', 'h2'] }]);
  const blocker = { object: 'web', loses: 'majority', isResyncing: false, text: 'web…' } as const;
  const no = { hosts: [hostId('h1')], ok: false, blockers: [blocker], vms: [] };
  vi.spyOn(manager.maintenance, 'okToStop').mockResolvedValue(no);
  expect(await run('host ok-to-stop h1')).toMatchObject({
    status: 1,
    out: 'h1 must not stop:\n  web…\n',
  });
});

it('the shutdown commands pass on their time limit, and fail while a guest runs', async () => {
  const { manager, run } = await served();
  const vms = [{ name: 'web', host: hostId('h2') }];
  const cluster = vi.spyOn(manager.shutdown, 'cluster');
  cluster.mockResolvedValue({ phase: 'stopping', since: 1, vms, unconfirmed: [hostId('h3')] });
  expect(await run('cluster shutdown --timeout 2m')).toMatchObject({
    status: 1,
    out: expect.stringMatching(/Not confirmed by h3.*web +h2/s),
  });
  expect(cluster).toHaveBeenCalledWith({ timeoutMs: 120_000 });
  expect(await run('cluster shutdown --timeout 0s')).toMatchObject({ status: 2 });
  expect(await run('host shutdown')).toMatchObject({
    status: 0,
    out: 'host-1 can be powered off.\n',
  });
});
