// `holdfast host prepare-restart` against a real API server with a fake manager.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { serveApi } from '../../../src/api/server/server.ts';
import { runCli } from '../../../src/cli/program.ts';
import { hostId, vmId } from '../../../src/model/ids.ts';
import { FakeManager, silentLog } from './fake-manager.ts';

it('asks one daemon for the duration, and fails if a VM is left out', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-cli-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const socketPath = join(folder, 'api.sock');
  let problem: string | null = null;
  const manager = Object.assign(new FakeManager(), {
    prepareRestart: async (forMs: number) => ({
      host: hostId('h1'),
      forMs,
      leaseMs: (forMs * 4) / 3,
      vms: [{ vm: vmId('1'), name: 'web', problem }],
    }),
  });
  const hostCommands = {
    createToken: async () => '',
    shareCaKey: async () => ({ added: [], holders: [] }),
  };
  const server = await serveApi({ socketPath, manager, hostCommands, log: silentLog });
  onTestFinished(() => server.close());

  async function run(...args: string[]) {
    let text = '';
    const status = await runCli(['host', 'prepare-restart', ...args], {
      out: (more) => (text += more),
      err: (more) => (text += more),
      closed: new AbortController().signal,
      errIsTerminal: false,
      env: { HOME: folder },
      style: (_format, plain) => plain,
    });
    return [status, text];
  }
  const socket = ['--socket', socketPath];

  expect(await run(...socket)).toEqual([
    0,
    expect.stringMatching(/1 VM on h1 .* 30s.*up to 40 s/s),
  ]);
  expect(await run(...socket, '--for', '1h')).toEqual([
    2,
    expect.stringContaining('from 1s to 5m'),
  ]);
  problem = 'it has no valid lease';
  expect(await run(...socket, '--for', '45s')).toEqual([
    1,
    expect.stringMatching(/0 of 1 VM on h1 .* 45s.*web +it has no valid lease/s),
  ]);

  const context = join(folder, 'context.yaml');
  writeFileSync(context, JSON.stringify({ sockets: [socketPath, join(folder, 'other.sock')] }));
  expect(await run('--context', context)).toEqual([2, expect.stringContaining('names 2 hosts')]);
});
