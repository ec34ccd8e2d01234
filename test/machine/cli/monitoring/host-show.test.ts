// What `host show`, `host list` and `host why` tell of a host, of its drives, and of a host that is down.

import { expect, it } from 'vitest';
import { loadCells } from '../../../../src/cli/tables/capacity.ts';
import { deviceRepairs } from '../../../../src/manager/hosts/device-repairs.ts';
import { Cluster, fastDevices, fastPolicy } from '../../../support/cluster.ts';
import { describeMachines } from '../../../support/host-system.ts';
import { served } from '../served-cluster.ts';

const threeHosts = () => new Cluster({ hosts: 3, devices: fastDevices });

it('shows addresses, uptime and versions, which the status leaves out', async () => {
  const { cluster, run, json } = await served(describeMachines(threeHosts()));
  await cluster.run(3000);
  const { out } = await run('host show host-2');
  expect(out).toMatch(/^Addresses +host-2:1 \(storage\)\n +host-2:2 \(HA\)$/m);
  expect(out).toMatch(/^Uptime +41 days; the daemon \d+ s$/m);
  expect(out).toMatch(/^QEMU +7\.2\.15\nSystem +Debian.*\nKernel +6\.1\.0.*\nNode\.js +26/m);
  expect(out).toMatch(/^Drive of nvme +SAMSUNG \S+, serial number S64HNE0R201 \(nvme1n1\)$/m);
  expect((await run('host list')).out).toMatch(/UPTIME.*\nhost-1 .* 41 days/);
  expect(JSON.stringify(await json('cluster status'))).not.toMatch(/S64HNE|Debian|host-2:1/);
  const before = (await json('host show host-2')).system;
  await cluster.run(11 * 60_000);
  expect((await json('host show host-2')).system).toMatchObject({
    bootedAt: before.bootedAt,
    daemonStartedAt: before.daemonStartedAt,
  });
});

it('names the drive of a failed device, also after a restart, and not for its successor', async () => {
  const { cluster, run, json, addVm } = await served(describeMachines(threeHosts()));
  await addVm('web', { disks: [{ sizeBytes: 2 ** 20, policy: fastPolicy }] });
  await cluster.run(3000);
  const { virtual } = cluster.machine('host-2');
  virtual.device('nvme').disk.isPulled = true;
  describeMachines(cluster, { drivesOf: async () => [] });
  virtual.restartDaemon();
  await cluster.run(15_000);
  const { out } = await run('host show host-2');
  expect(out).toMatch(/^Drive of nvme +SAMSUNG \S+, serial number S64HNE0R201$/m);
  expect((await run('host why host-2')).out).toMatch(/S64HNE0R201.*drain-device host-2 nvme\n/s);
  virtual.device('nvme').disk.isPulled = false;
  virtual.device('nvme').install();
  await cluster.run(20_000);
  expect((await json('host show host-2')).devices[1]).toMatchObject({ problem: null, drives: [] });
  await cluster.run(3000);
  expect((await run('host remove-device host-3 nvme --force')).out).toContain('S64HNE0R301');
});

it('asks a device that hangs only once, and reports the rest', async () => {
  const asked: string[] = [];
  const drivesOf = (device: string) => new Promise<never>(() => asked.push(device));
  const { cluster, json } = await served(describeMachines(new Cluster({ hosts: 1 }), { drivesOf }));
  await cluster.run(11 * 60_000);
  expect(asked).toEqual(['main']);
  expect(await json('host show host-1')).toMatchObject({
    system: { qemu: '7.2.15' },
    devices: [{ drives: [] }],
  });
});

it('shows what a dead host had, and offers its removal last', async () => {
  const { cluster, run, json, runVm, crash } = await served(describeMachines(threeHosts()));
  await runVm('web', 'host-2');
  await runVm('scratch', 'host-2', { protected: false });
  await crash('host-2');
  const { out } = await run('host show host-2');
  expect(out).toMatch(/^Down since +2026-01-01 00:00:\d\d UTC$/m);
  expect(out).toMatch(
    /^Its VMs +Not restarted, because not protected: scratch\n +Restarted on host-\d: web$/m,
  );
  expect(out).toMatch(/^main +large +unreachable.*S64HNE0R200\n.*2 replicas wait for repair/ms);
  expect(out).not.toContain('Uptime');
  expect((await run('host list')).out).toMatch(/^host-2 .* down since 2026/m);
  const why = await json('host why host-2');
  expect(why.summary).toBe(
    'host-2 is down: no other host reaches it. VMs restarted elsewhere: 1 of 2.',
  );
  expect(why.findings[0].actions).toEqual([
    { text: expect.stringMatching(/^Bring host-2 back/), command: null },
    expect.objectContaining({ command: 'holdfast vm start scratch' }),
    { text: expect.stringMatching(/^Only if/), command: 'holdfast host remove host-2' },
  ]);
  expect((await run('vm start scratch')).status).toBe(0);
  await cluster.run(1000);
  expect((await run('host why host-1')).out).toMatch(/^host-1 is healthy and runs \d VMs?\.\n/);
});

it('counts each disk once for a device, whatever its number of stripes', () => {
  const on = (host: string, state: string, device: string | null = null) => ({
    host,
    state,
    device,
  });
  const resync = { bytesDone: 10, bytesLeft: 30, secondsLeft: 7 };
  const objects = [
    {
      name: 'a',
      resync,
      components: [on('h1', 'active'), on('h2', 'active'), on('h2', 'resyncing')],
    },
    {
      name: 'b',
      resync,
      components: [on('h1', 'active'), on('h1', 'active')],
      next: [on('h2', 'resyncing')],
    },
    {
      name: 'c',
      resync: null,
      components: [on('h3', 'active'), on('h2', 'stale'), on('h1', 'degraded', '/mnt')],
    },
  ].map((one) => ({ next: [], ...one }));
  const storage = { vms: () => [{ name: 'web' }], storedObjects: () => objects };
  const repairOf = deviceRepairs(storage as never).next().value;
  const totals = { bytesDone: 20, bytesLeft: 60, secondsLeft: 7 };
  expect(repairOf('h1', 'main')).toMatchObject({ incoming: 0, outgoing: 2, waiting: 0, ...totals });
  expect(repairOf('h2', 'main')).toMatchObject({ incoming: 2, outgoing: 0, waiting: 1, ...totals });
  expect(repairOf('h1', '/mnt')?.disks).toMatchObject([{ disk: 'web/c', role: 'waiting' }]);
  expect(repairOf('h3', 'main')).toBeNull();
});

it.each([
  [79.4, '79%'],
  [79.6, '<yellow>80% high'],
  [95, '<red>95% very high'],
])('marks a load of %d%% with a colour and a word', (cpus, cell) => {
  const io = { style: (colour: string, text: string) => `<${colour}>${text}` } as never;
  const host = { cpus: 100, memoryBytes: 100, load: { cpus, memoryBytes: cpus } } as never;
  expect(loadCells(io, host)).toMatchObject({ 'CPU%': { text: cell }, 'MEM%': { text: cell } });
});
