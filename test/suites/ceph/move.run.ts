// A wave of a move file with Ceph as its target.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';
import { testFolder } from '../../machine/cli/run-cli.ts';
import { sshServer } from '../../support/import/esxi-servers.ts';
import { command, MiB, oldVm } from '../import/estate.ts';

const lab = cephLab('process');

it('continues a copy on another host, begins a changed source again, and leaves no other image', async () => {
  const { cluster, provider } = lab();
  const [folder, server] = [testFolder(), await sshServer()];
  const olds = { same: oldVm(folder, 'same', 48), changed: oldVm(folder, 'changed', 48) };
  const file = join(folder, 'move.yaml');
  const vms = Object.values(olds).map(({ vmx }) => ({ source: server.url(vmx), wave: 1 }));
  const common = { networks: { '*': 'none' }, defaults: { storage: 'ceph' } };
  writeFileSync(file, JSON.stringify({ ...common, vms }));
  const on = (host: string, ...args: string[]) =>
    command(['--socket', cluster.host(host).socket, ...args]);
  const move = (host: string) => on(host, 'vm', 'import', '--file', file, ...server.options);

  server.link.bytesPerSecond = 3 * MiB;
  const first = move('h1');
  for (const name of Object.keys(olds))
    await eventually(async () => {
      const { out } = await on('h2', 'vm', 'metadata', 'get', 'runner', 'importProgress', name)
        .ended;
      expect(out, first.said.out + first.said.err).toMatch(/offset\\?":[1-9]/);
    });
  await cluster.host('h1').crash();
  await first.kill();
  await cluster.host('h1').powerOn();
  cluster.startDaemon(cluster.host('h1'));
  await eventually(async () => {
    const { client } = cluster.host('h2');
    expect((await client.hosts()).map(({ storage }) => storage)).toEqual(
      Array(3).fill('reachable'),
    );
    expect((await client.vms()).every(({ importing }) => importing !== undefined)).toBe(true);
  });
  expect((await on('h2', 'vm', 'start', 'same').ended).err).toContain('half imported');

  olds.changed.fill(0, 0, MiB);
  server.link.bytesPerSecond = Infinity;
  const { status, out, err } = await move('h2').ended;
  expect(status, out + err).toBe(0);
  expect(err).toContain('same: continuing its copy');
  expect(err).toMatch(/changed: .* was discarded/);
  for (const [name, { content }] of Object.entries(olds)) {
    const copy = join(folder, `${name}.raw`);
    const exported = await on('h3', 'disk', 'export', `${name}/disk0`, copy).ended;
    expect(exported.status, exported.err).toBe(0);
    expect(readFileSync(copy).equals(content), `${name} differs from its source`).toBe(true);
  }
  expect((await move('h3').ended).out).toContain('2 imported before.');
  await eventually(async () => expect(await provider.list()).toHaveLength(2));
});
