// `disk serve` ends when what its clients wrote is durable, and says so where that could not be.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { serveApi } from '../../../src/api/server/server.ts';
import { runCli } from '../../../src/cli/program.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { FakeManager, silentLog } from './fake-manager.ts';

async function serving(finish: () => Promise<void>, close = async () => {}) {
  const folder = mkdtempSync(join(tmpdir(), 'hf-serve-'));
  const socketPath = join(folder, 'api.sock');
  const manager = new FakeManager();
  const disk = { vm: 'web', disk: 'disk0', socket: '/x', sizeBytes: 4096, readOnly: false };
  manager.serveDisk = async () => ({ ...disk, close, finish });
  const hostCommands = {
    shareCaKey: async () => ({ added: [], holders: [] }),
    createToken: async () => '',
  };
  const server = await serveApi({ socketPath, manager, hostCommands, log: silentLog });
  const end = async () => {
    await server.close();
    rmSync(folder, { recursive: true });
  };
  return { socketPath, end };
}

async function interrupted(finish: () => Promise<void>): Promise<{ status: number; err: string }> {
  const { socketPath, end } = await serving(finish);
  const closed = new AbortController();
  let err = '';
  const io = {
    out: () => void setTimeout(() => closed.abort(), 50),
    err: (text: string) => (err += text),
    closed: closed.signal,
    errIsTerminal: false,
    env: {},
    style: (_: unknown, text: string) => text,
  };
  const args = ['--socket', socketPath, 'disk', 'serve', 'web/disk0', '--socket', '/x'];
  const status = await runCli(args, io);
  await end();
  return { status, err };
}

it('waits for that when it is interrupted', async () => {
  let isDurable = false;
  const ended = await interrupted(async () => {
    await sleep(300);
    isDurable = true;
  });
  expect({ ...ended, isDurable }).toEqual({ status: 0, err: '', isDurable: true });
});

it('fails where the disk was lost before', async () => {
  const { status, err } = await interrupted(async () => {
    throw new HoldfastError('fenced', 'VM web: another host has taken its lock');
  });
  expect(status).toBe(1);
  expect(err).toContain('another host has taken its lock');
});

it('lets go of a disk that can not be made durable when its reader is gone', async () => {
  const close = vi.fn<() => Promise<void>>(async () => {});
  const { socketPath, end } = await serving(() => new Promise(() => {}), close);
  const place = { socketPath, path: '/v1/vms/web/disks/disk0/serve', agent: false };
  const headers = { 'content-type': 'application/json' };
  const reader = request({ ...place, method: 'POST', headers }).on('error', () => {});
  reader.end('{"socket":"/x"}');
  await once(reader, 'response');
  const finish = request({ ...place, method: 'DELETE' }).on('error', () => {});
  finish.end();
  await sleep(100);
  expect(close).not.toHaveBeenCalled();
  for (const one of [reader, finish]) one.destroy();
  await vi.waitFor(() => expect(close).toHaveBeenCalled());
  await end();
});
