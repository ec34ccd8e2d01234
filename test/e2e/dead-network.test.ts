// A machine whose HA network is dead has no address there: its daemon starts all the same, for the storage network is enough
// to run VMs.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { patienceMs, RealCluster } from './support/real-cluster.ts';

const program = join(import.meta.dirname, '../../bin/holdfast');
let cluster: RealCluster;
let dir: string;

beforeEach(async () => {
  cluster = new RealCluster();
  dir = join(cluster.folder, 'host-1');
  const addresses = ['--storage-address', '10.0.0.1:7440', '--ha-address', '10.0.1.1:7441'];
  await cluster.run('cluster', 'init', '--dir', dir, '--host', 'host-1', ...addresses);
});
afterEach(() => cluster.end());

/** Its daemon on a machine that has only this address. */
function run(address = '10.0.0.1') {
  const addresses = `ip link set lo up && ip address add ${address}/32 dev lo`;
  const script = `${addresses} && exec "$0" "$@"`;
  const daemon = [process.execPath, program, 'host', 'run', '--config', join(dir, 'config.yaml')];
  const child = spawn('unshare', ['--net', 'sh', '-c', script, ...daemon]);
  let said = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (bytes: Buffer) => (said += bytes));
  }
  return { child, said: () => said };
}

it('starts without it, and has it when it is there', async () => {
  const { child, said } = run();
  const wait = { timeout: patienceMs };
  await vi.waitFor(() => expect(said()).toContain('10.0.1.1:7441 is not available'), wait);
  await vi.waitFor(() => expect(said()).toContain('"message":"ready"'), wait);
  const inItsPlace = ['--target', String(child.pid), '--net'];
  spawn('nsenter', [...inItsPlace, 'ip', 'address', 'add', '10.0.1.1/32', 'dev', 'lo']);
  await vi.waitFor(() => expect(said()).toContain('10.0.1.1:7441 is available now'), wait);
  child.kill('SIGTERM');
  expect(await once(child, 'exit')).toEqual([0, null]);
});

it('does not start with an address that it never had', async () => {
  const file = join(dir, 'config.yaml');
  await writeFile(file, (await readFile(file, 'utf8')).replace('10.0.1.1', '10.0.1.9'));
  const { child, said } = run();
  expect(await once(child, 'exit')).toEqual([1, null]);
  expect(said()).toContain('The HA address 10.0.1.9:7441 cannot be bound');
});

it('does not start where it has neither, as a copy of it on another machine', async () => {
  const { child, said } = run('10.0.0.7');
  expect(await once(child, 'exit')).toEqual([1, null]);
  expect(said()).toContain('This machine has neither address of host-1');
});
