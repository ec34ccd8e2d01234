// `holdfast support-bundle` on a real host directory with planted secrets.

import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { readConfig, statePaths } from '../../../../src/daemon/config.ts';
import { runCaptured, testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

function plant(path: string, content: string | object): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
}

async function host() {
  const folder = testFolder();
  const dir = join(folder, 'h1');
  const made = await runCaptured([
    'cluster',
    'init',
    '--dir',
    dir,
    '--host',
    'h1',
    '--address',
    '127.0.0.1',
  ]);
  expect(made).toMatchObject({ status: 0 });
  const config = await readConfig(join(dir, 'config.yaml'));
  let count = 0;
  async function bundle(...args: string[]) {
    const file = join(folder, `${++count}.tar.gz`);
    const ran = await runCaptured(['support-bundle', file, '--dir', dir, '-o', 'json', ...args]);
    expect(ran).toMatchObject({ status: 0 });
    const result: { files: string[]; missing: { name: string }[] } = JSON.parse(ran.out);
    const text = ran.out + execFileSync('tar', ['-xzOf', file], { encoding: 'utf8' });
    return { file, text, files: result.files, missing: result.missing.map(({ name }) => name) };
  }
  return { folder, config, paths: statePaths(config.dataDir), bundle };
}

it('collects logs and state without secrets, with and without the daemon', async () => {
  const { folder, config, paths, bundle } = await host();
  const key = readFileSync(config.tls.key, 'utf8');
  const caKey = readFileSync(config.tls.caKey ?? '', 'utf8');
  const url = 'https://receiver.invalid/PLANTED-url';
  const hash = 'scrypt:32768:8:3:PLANTED-salt:PLANTED-hash';
  plant(paths.settings, {
    entries: [
      { kind: 'disarmed', key: '', value: { since: 4711 } },
      { kind: 'webhook', key: 'chat', value: { url } },
      { kind: 'storage', key: 'fast', value: { type: 'ceph', key: 'PLANTED-cephx-key' } },
      { kind: 'fenceAgent', key: 'h1', value: { password: 'PLANTED' } },
      { kind: 'password', key: 'u1', value: { hash } },
      { kind: 'of-a-newer-release', key: '', value: ['PLANTED-unknown-setting', 'PLANTED'] },
    ],
  });
  appendFileSync(config.file, '# PLANTED-comment\n');
  for (const name of ['ca-rotation.json', 'ca-request.json'])
    plant(join(config.dataDir, name), { key: 'PLANTED-new-key' });
  plant(paths.usedTokens, ['PLANTED-ticket']);
  plant(join(paths.history, 'h1.log'), `event-line ${url}\n`);
  plant(join(config.runDir, 'v1/guest.log'), 'qemu-line\n');
  plant(join(config.runDir, 'v1/serial.log'), 'PLANTED-console');
  plant(join(config.runDir, 'v1/seed/user-data'), 'PLANTED-seed');
  const log = join(folder, 'daemon.log');
  const tokens = 'holdfast-join-v1.PLANTED holdfast-api-v1.id.PLANTED Bearer PLANTED';
  const lines = [key, JSON.stringify({ caKey }), tokens, url, hash, 'PLANTED-unknown-setting'];
  plant(log, ['first-line', ...lines, 'last-line\n'].join('\n'));
  const keyLines = `${key}${caKey}`.split('\n').filter((line) => /^[\w+/=]{8,}$/.test(line));
  const leaks = (text: string) => ['PLANTED', ...keyLines].filter((one) => text.includes(one));

  const down = await bundle('--log', log);
  expect(leaks(down.text)).toEqual([]);
  for (const kept of [
    'first-line',
    'last-line',
    'qemu-line',
    'event-line',
    '"since": 4711',
    '"name": "h1"',
  ])
    expect(down.text).toContain(kept);
  expect(down.missing).toContain('cluster/status.json');
  expect(down.missing.filter((name) => name.startsWith('host/'))).toEqual([]);
  expect(statSync(down.file).mode & 0o777).toBe(0o600);

  const { manager, addVm } = await served(undefined, { socketPath: config.api.socket });
  const cloudInit = { userData: '#cloud-config\npassword: PLANTED' };
  await addVm('web', { cloudInit });
  const pending = [{ field: 'cloudInit', active: 'PLANTED' }];
  Object.assign(manager, { listVms: async () => manager.vms().map((vm) => ({ ...vm, pending })) });
  await manager.webhooks.create({ name: 'chat', url, events: ['*'] });
  const login = { address: 'host-2', username: 'fence', password: 'PLANTED' };
  await manager.fenceAgents.set('host-2', { agent: 'fence_redfish', ...login });
  const up = await bundle();
  expect(leaks(up.text)).toEqual([]);
  for (const name of ['status', 'vms', 'webhooks', 'events'])
    expect(up.files).toContain(`cluster/${name}.json`);
  expect(up.text).toContain('"cloudInit": "[redacted]"');
});

it('leaves out files that it cannot parse, and never replaces a file', async () => {
  const { config, paths, bundle } = await host();
  plant(paths.settings, '{"entries": PLANTED');
  const damaged = await bundle();
  expect(damaged.missing).toContain('host/settings.json');
  expect(damaged.text).not.toContain('PLANTED');

  plant(config.file, 'name: [PLANTED\n');
  const broken = await bundle();
  expect(broken.files).toContain('system/meminfo');
  expect(broken.text).not.toContain('PLANTED');
  const again = await runCaptured(['support-bundle', broken.file, '--config', config.file]);
  expect(again.err).toMatch(/already exists/);
});
