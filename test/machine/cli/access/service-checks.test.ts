// Service checks on the command line, in VM files and in the API.

import { expect, it } from 'vitest';
import { served, webVm } from '../served-cluster.ts';
import { remoteHost } from './remote-host.ts';

it('sets, awaits, explains, clones and applies checks', async () => {
  const { run, cluster, manager, file } = await served();
  const definition = (keys: string) =>
    file('web.yaml', `{name: web, memory: 64MiB, disks: [4MiB], ${keys}}`);
  await run(
    'vm create web --memory 64MiB --disk 4MiB --check http:192.0.2.9:80/up --check-interval 1s',
  );
  await run('vm clone web copy');
  expect(manager.vm('copy').spec).toMatchObject({ checks: ['http:80/up'], checkIntervalMs: 1000 });
  const started = run('vm start web --on host-2 --wait');
  expect((await started).out).toBe('VM web is serving on host-2.\n');
  cluster.machine('host-2').guest('web').isServiceBroken = true;
  await cluster.run(4000);
  expect((await run('vm list')).out).toMatch(/SERVICE[^]*failing/);
  expect((await run('vm why web')).out).toContain('http:192.0.2.9:80/up: no answer');
  expect(await run('cluster status')).toMatchObject({
    err: '',
    out: expect.stringContaining('VM web is failing'),
  });

  expect((await run(`apply -f ${definition('checks: [tcp:0]')}`)).err).toContain('a port from 1');
  expect((await run(`apply -f ${definition('checkGrace: 2h')}`)).err).toContain('a duration from');
  const applied = await run(`apply -f ${definition('checks: [tcp:22], checkGrace: 5m')}`);
  expect(applied.out).toContain('checkGrace: 2m -> 5m');
  expect(manager.vm('web').spec).toMatchObject({ checks: ['tcp:22'], checkGraceMs: 300_000 });
  await run('vm set web --unset check --check-grace 2m');
  expect(Object.keys(manager.vm('web').spec).join()).not.toContain('check');
});

it('lets only an operator set checks, validates them, and hides their secrets', async () => {
  const { call, tokenOf, events, manager } = await remoteHost();
  await manager.createVm(webVm);
  const [viewer, operator] = [await tokenOf('viewer'), await tokenOf('operator')];
  const set = async (token: string, ...checks: string[]) =>
    (await call('PATCH /v1/vms/web', token, { checks })).status;
  for (const check of [
    '80',
    'tcp:80/x',
    'http:80/a\r\nb',
    'http:db:80',
    'tcp:127.0.0.1:80',
    'exec: ',
  ]) {
    expect([check, await set(operator, check)]).toEqual([check, 400]);
  }
  expect(await set(viewer, 'exec:true')).toBe(403);
  expect(await set(operator, 'exec:login secret', 'http:80/?key=secret')).toBe(200);
  const { body } = await call('GET /v1/vms/web', viewer);
  expect(body['spec']).toMatchObject({ checks: ['exec:(hidden)', 'http:80/?(hidden)'] });
  expect(JSON.stringify(events)).not.toContain('secret');
});
