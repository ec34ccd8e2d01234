// Service checks by real daemons, against the built-in guest's port 80.

import { once } from 'node:events';
import { expect, it } from 'vitest';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';

const bystander = `require('net').createServer(() => console.log('reached')).listen(80, () => console.log('up'))`;

it('reaches its own guest, and nothing else', async ({ signal }) => {
  const lab = await bridgedLab(signal);
  const vm = (line: string) => lab.holdfast(lab.cluster.host('h3'), 'vm', ...line.split(' '));
  const status = async (name: string) =>
    Object.values((await lab.cluster.client.vm(name)).service ?? {}).join(': ');
  async function expectOf(name: string, check: string, wanted: RegExp): Promise<void> {
    await vm(`set ${name} --unset check --check ${check} --check-grace 1s --check-interval 1s`);
    await expect.poll(() => status(name), { timeout: 30_000, interval: 300 }).toMatch(wanted);
  }
  const server = lab.spawnOnClient(process.execPath, '-e', bystander);
  await once(server.stdout, 'data');
  let heard = '';
  server.stdout.on('data', (text) => (heard += text));

  const common = '--memory 96MiB --disk 16MiB --check tcp:80 --check http:80/health';
  await vm(`create web ${common} --nic bridge=br0 --ip 192.0.2.50/24`);
  expect(await vm('start web --on h1 --wait')).toContain('is serving on h1');
  await expectOf('web', 'tcp:81', /^failing.*refused/);
  await expectOf('web', 'http:192.0.2.1:80', /^unknown.*another network card/);
  await expectOf('web', 'http:192.0.2.254:80', /^unknown.*the host's own/);
  await expectOf('web', 'exec:true', /^unknown.*no guest agent/);
  expect(heard).toBe('');
  await vm('migrate web --to h2');
  await expectOf('web', 'http:80', /^serving/);
  await vm('set web --check-grace 2m');
  await lab.cluster.host('h2').crash();
  await expect
    .poll(() => vm('timeline web'), { timeout: 120_000, interval: 3000 })
    .toMatch(/service/);
  await vm('stop web --force');

  await vm(
    `create user ${common} --nic user,restrict=yes,forward=8080:80,forward=8081:81 --allow-degraded`,
  );
  expect(await vm('start user --wait')).toContain('is serving');
  await expectOf('user', 'tcp:81', /^failing.*refused/);
  await expectOf('user', 'http:81', /^failing.*closed/);
  await expectOf('user', 'tcp:82', /^unknown.*no forward/);
  expect(lab.daemonExits).toEqual([]);
});
