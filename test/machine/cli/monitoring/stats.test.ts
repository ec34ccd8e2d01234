// The load of VMs and hosts: its counters, and its series through a move and a crash.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { loadCounters } from '../../../../src/platform/linux/load-counters.ts';
import { Cluster } from '../../../support/cluster.ts';
import { testFolder } from '../run-cli.ts';
import { served } from '../served-cluster.ts';

it('counts only physical disks and cards, and the time of guests once', async () => {
  const root = testFolder();
  for (const [name, text] of Object.entries({
    'proc/stat':
      'cpu  30 0 10 900 50 0 0 0 20 0\ncpu0 30 0 0 400 50 0 0 0 20 0\ncpu1 0 0 10 500 0 0 0 0 0 0\n',
    'proc/meminfo': 'MemTotal:   8 kB\nMemFree:   1 kB\nMemAvailable:   2 kB\n',
    'proc/diskstats': '   8  0 sda 9 9 2 9 9 9 4 9\n   8  1 sda1 9 9 2 9 9 9 4 9\n',
    'proc/net/dev': '  eth0:100 1 0 0 0 0 0 0 300 1\n   br0: 100 1 0 0 0 0 0 0 300 1\n',
    'sys/class/block/sda/device': '',
    'sys/class/net/eth0/device': '',
  })) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  expect(await loadCounters(root)).toEqual({
    cpuMs: 200,
    readBytes: 1024,
    writtenBytes: 2048,
    receivedBytes: 100,
    transmittedBytes: 300,
    memory: { totalBytes: 8192, availableBytes: 2048 },
  });
});

it("puts a VM's series together from its hosts, and names one that is down", async () => {
  const { cluster, runVm, run, json, crash } = await served();
  await runVm('web', 'host-2');
  await cluster.run(30_000);
  const [first] = (await json('vm stats web')).samples;
  await run('vm stop web');
  await run('vm start web --on host-1');
  await cluster.run(30_000);
  const here = (await json('vm stats web')).samples[0];
  expect(here.at).toBeGreaterThan(first.at);
  expect((await json('vm stats web --range hour')).samples).toEqual(
    expect.arrayContaining([first, here]),
  );
  await crash('host-2');
  expect((await run('vm stats web --range month')).out).toMatch(/%.*\nNo answer from host-2/);
  expect((await run('host stats host-2')).err).toContain('Host host-2 is unreachable');
  expect((await run('host stats h9')).err).toContain('has no host h9');
});

it('ranks VMs by the latency of their slowest kind of request', async () => {
  const { cluster, runVm, run, json, send } = await served();
  expect((await run('vm top')).out).toContain('No running VM');
  const flushMs = { app: 2, db: 40 };
  for (const [name, host] of [
    ['app', 'host-2'],
    ['db', 'host-1'],
  ] as const) {
    await runVm(name, host);
    cluster.machine(host).guest(name).diskIo = () => {
      const requests = Math.floor(cluster.now());
      const each = (ms: number) => ({ requests, totalMs: ms * requests });
      const waits = {
        read: { requests: 0, totalMs: 0 },
        write: each(3),
        flush: each(flushMs[name]),
      };
      return [{ disk: 'disk0', reads: 0, readBytes: 0, writes: 0, writtenBytes: 0, waits }];
    };
  }
  await cluster.run(30_000);
  expect((await run('vm top --sort latency')).out).toMatch(
    /^NAME .*\ndb +host-1 .* 40 ms flush .*\napp +host-2 .* 3 ms write .*\n$/,
  );
  const top = await json('vm top --sort latency -n 1');
  expect(top).toMatchObject([{ name: 'db', diskWriteLatencyMs: 3, diskFlushLatencyMs: 40 }]);
  expect(top[0].diskIops).toBeGreaterThan(0);
  expect(top[0]).not.toHaveProperty('diskReadLatencyMs');
  expect((await run('vm stats db --range day')).out).toContain('40 ms flush');
  expect((await send('GET /metrics')).body).toMatch(
    /^holdfast_vm_disk_request_seconds_total\{vm="db",.*kind="flush"\} [1-9]/m,
  );
});

it('shows the load of a machine although its files cannot be used', async () => {
  const cluster = new Cluster({ hosts: 3 });
  const none = await loadCounters(testFolder());
  const fail = () => Promise.reject(new Error('I/O error'));
  cluster.machine('host-2').virtual.load = {
    counters: async () => ({ ...none, cpuMs: cluster.now() / 4 }),
    files: { list: fail, read: fail, append: fail, remove: fail },
  };
  const { run, send } = await served(cluster);
  await cluster.run(70_000);
  expect((await run('host stats host-2 --range day')).out).toContain('25%');
  const { hosts } = JSON.parse((await send('GET /v1/cluster/load')).body);
  expect(hosts).toMatchObject([{ host: 'host-2', cpuPercent: 25 }]);
});
