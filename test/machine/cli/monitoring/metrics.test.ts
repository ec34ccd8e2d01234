// `/metrics` and the probes, and that the alert rules, the dashboard and the manual agree with them.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { takeSpace } from '../../../support/taken-space.ts';
import { FollowedCluster } from '../../../virtual/cluster/standby/followed-cluster.ts';
import { served } from '../served-cluster.ts';

const root = join(import.meta.dirname, '../../../..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const captures = (text: string, pattern: RegExp) =>
  [...text.matchAll(pattern)].map(([, capture = '']) => capture);

const rules: { alert: string; expr: string; annotations: { runbook?: string } }[] = parse(
  read('monitoring/alerts.yaml'),
).groups[0].rules;

function promtool(args: readonly string[], input = '') {
  const { status, stdout, stderr, error } = spawnSync('promtool', args, {
    input,
    cwd: root,
    encoding: 'utf8',
  });
  return status === 0 ? 'accepted' : `${error?.message ?? ''}${stdout}${stderr}`;
}

/** The metrics of a host that has one of everything, and has restarted a VM. */
async function scrape(): Promise<string> {
  const { cluster, manager, runVm, crash, send } = await served(
    new Cluster({ hosts: 3, ceph: true }),
  );
  await manager.webhooks.create({ name: 'chat', url: 'http://hook.invalid/', events: ['*'] });
  await manager.email.create({
    name: 'ops',
    server: 'mail.invalid',
    from: 'a@mail.invalid',
    to: ['b@mail.invalid'],
  });
  for (const { virtual } of cluster.machines)
    virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'] };
  cluster.machine('host-3').virtual.uplinks.cut(cluster.world.time, 'br0');
  await manager.pools.create({ name: 'gpu', bus: 'pci' });
  const { address } = cluster.machine('host-1').virtual.passthrough.add('gpu');
  await manager.pools.add('gpu', { host: 'host-1', address });
  await cluster.addCeph();
  await runVm('web', 'host-2', {
    affinity: { hosts: [hostId('host-1')], required: false },
    nics: [{ bridge: 'br0' }],
  });
  await manager.backupSchedules.set('web', 'nightly', { calendar: 'daily', repository: '/backup' });
  await manager.backupJobs.set('all', { calendar: 'daily', repository: '/backup' });
  await manager.createBackup('web', { repository: '/backup' }, null);
  await cluster.until(() => manager.vm('web').backups?.lastGoodAt !== null, 60_000, 100);
  await crash('host-2');
  cluster.world.load('web').setCpuShare(0.5, cluster.world.time.now());
  await cluster.run(3000);
  cluster.world.load('web').setCpuShare(0, cluster.world.time.now());
  // A simulated guest does not time its requests.
  const timed = { requests: 4, totalMs: 2 };
  const waits = { read: timed, write: timed, flush: timed };
  const counters = { disk: 'disk0', reads: 4, readBytes: 0, writes: 4, writtenBytes: 0 };
  cluster.machine('host-1').guest('web').diskIo = () => [{ ...counters, waits }];
  const { type, body } = await send('GET /metrics');
  expect(type).toMatch(/^text\/plain; version=0\.0\.4/);
  return body.replaceAll(manager.vm('web').id, 'ID');
}

async function scrapeSecondSite(): Promise<string> {
  const site = new FollowedCluster();
  const { run, send } = await served(site.cluster);
  await site.cluster.wait(site.nameRepository());
  site.backUp({ disk0: [1, 1, 1] });
  await run('standby add db --from offsite --rpo 5m');
  takeSpace(site.cluster, 'host-1', { bytesPerSecond: 50 * 2 ** 20 });
  await site.cluster.run(130_000);
  return (await send('GET /metrics')).body;
}

it('serves metrics that follow the conventions of Prometheus', async () => {
  const text = await scrape();
  expect(promtool(['check', 'metrics'], text)).toBe('accepted');
  expect(text.split('\n')).toEqual(
    expect.arrayContaining([
      'holdfast_host_reachable{host="host-2",network="ha"} 0',
      'holdfast_vms{state="running"} 1',
      'holdfast_vms{state="paused"} 0',
      'holdfast_backup_schedule_failed{vm="web",vm_id="ID",schedule="nightly"} 0',
      'holdfast_backup_job_vms{backup_job="all"} 1',
      'holdfast_recovery_duration_seconds_bucket{le="2.5"} 0',
      'holdfast_recovery_duration_seconds_bucket{le="7.5"} 1',
    ]),
  );
  expect(Number(captures(text, /_vm_cpu_seconds_total\{vm="web",vm_id="ID"\} (.*)/g))).toBeCloseTo(
    1.5,
  );
  expect(text).toMatch(/_vm_disk_written_bytes_total\{vm="web",vm_id="ID",disk="disk0"\} \d{4}/);
});

it('leaves out what is gone or unknown', async () => {
  const { cluster, run, runVm, send } = await served();
  await runVm('web');
  const present = /^holdfast_(vm_cpus|tolerated_host_failures)\b/gm;
  expect((await send('GET /metrics')).body.match(present)).toHaveLength(2);
  await run('vm stop web');
  cluster.machine('host-1').manager.capacity.forecast = () => new Promise(() => {});
  expect((await send('GET /metrics')).body.match(present)).toBeNull();
});

it('answers probes without details', async () => {
  const { cluster, send } = await served();
  expect(await send('GET /readyz')).toMatchObject({ status: 200, body: 'ok\n' });
  cluster.machine('host-1').disk.isFailed = true;
  await cluster.run(12_000);
  expect(await send('GET /readyz')).toMatchObject({ status: 503, body: 'not ready\n' });
  expect(await send('GET /healthz')).toMatchObject({ status: 200, body: 'ok\n' });
});

it('has rules and a dashboard that name only metrics and label values that exist', async () => {
  const text = (await scrape()) + (await scrapeSecondSite());
  const series = text.split('\n').filter((line) => /^\w/.test(line));
  const panels: { targets?: { expr: string }[] }[] = JSON.parse(
    read('monitoring/grafana-dashboard.json'),
  ).panels;
  const queries = [...rules, ...panels.flatMap(({ targets = [] }) => targets)].map((it) => it.expr);
  const selectors = [...queries.join('\n').matchAll(/\b((?:holdfast|process)_\w+)(\{.*?\})?/g)];
  expect(selectors.length).toBeGreaterThan(50);
  const unmatched = selectors.filter(([, name, matchers = '']) => {
    const own = series.filter((line) => /^\w+/.exec(line)?.[0] === name);
    const values = [...matchers.matchAll(/(\w+)(?:=~?|![=~])"(.*?)"/g)]
      .filter(([, label]) => label !== 'job')
      // Prometheus 3 stores the bucket 60 as 60.0.
      .flatMap(([, label, all = '']) =>
        all.split('|').map((one) => `${label}="${one.replace(/\.0$/, '')}"`),
      );
    return own.length === 0 || !values.every((value) => own.some((line) => line.includes(value)));
  });
  expect(unmatched.map(([selector]) => selector)).toEqual([]);

  const documented = captures(read('docs/reference/metrics.md'), /`((?:holdfast|process)_\w+)`/g);
  expect(new Set(documented)).toEqual(new Set(captures(text, /^# TYPE (\w+)/gm)));
});

it('has alerts that pass their cases, each with a case and a runbook', () => {
  const cases = ['', 'slow-'].map((kind) => `test/suites/monitoring/${kind}alert-cases.yaml`);
  expect(promtool(['test', 'rules', ...cases])).toBe('accepted');
  const firing = new Set(captures(cases.map(read).join(''), /alertname="(\w+)"/g));
  expect(new Set(rules.map(({ alert }) => alert))).toEqual(firing);
  expect(rules.filter(({ annotations }) => annotations.runbook === undefined)).toEqual([]);
});
