// `/metrics` and the probes, and that the alert rules, the dashboard and the manual agree with them.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { FakeManager } from '../fake-manager.ts';
import { served } from './served.ts';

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

async function scrape(manager = new FakeManager()): Promise<string> {
  await manager.webhooks.create({ name: 'chat', url: 'http://127.0.0.1/', events: ['*'] });
  const key = `AQ${'A'.repeat(36)}==`;
  await manager.storages.add({ name: 'fast', conf: 'mon_host = a', pool: 'vms', user: 'u', key });
  await manager.createVm({ name: 'web', memoryBytes: 2 ** 30, disks: [] });
  const settings = { calendar: 'daily', repository: '/mnt/backup' };
  await manager.backupSchedules.set('web', 'nightly', settings);
  const snapshot = await manager.monitoring.snapshot();
  const storages = [{ name: 'fast', state: 'ok' }] as const;
  manager.monitoring.snapshot = async () => ({
    ...snapshot,
    status: { ...snapshot.status, storages },
  });
  const { type, body } = await (await served(manager)).get('/metrics');
  expect(type).toMatch(/^text\/plain; version=0\.0\.4/);
  return body;
}

it('serves metrics that follow the conventions of Prometheus', async () => {
  const manager = new FakeManager();
  manager.monitoring.onObservation = (listener) => {
    listener({ kind: 'recovery', durationMs: 6000 });
    return () => {};
  };
  const text = await scrape(manager);
  expect(promtool(['check', 'metrics'], text)).toBe('accepted');
  expect(text.split('\n')).toEqual(
    expect.arrayContaining([
      'holdfast_host_reachable{host="host-2",network="ha"} 0',
      'holdfast_vms{state="running"} 1',
      'holdfast_vms{state="paused"} 0',
      'holdfast_backup_schedule_failed{vm="web",vm_id="id-web",schedule="nightly"} 0',
      'holdfast_vm_cpu_seconds_total{vm="web",vm_id="v1"} 1.5',
      'holdfast_vm_disk_written_bytes_total{vm="web",vm_id="v1",disk="disk0"} 8192',
      'holdfast_recovery_duration_seconds_bucket{le="5"} 0',
      'holdfast_recovery_duration_seconds_bucket{le="7.5"} 1',
    ]),
  );
});

it('leaves out what is gone or unknown', async () => {
  const manager = new FakeManager();
  const { get } = await served(manager);
  const present = /^holdfast_(vm_cpus|tolerated_host_failures)\b/gm;
  expect((await get('/metrics')).body.match(present)).toHaveLength(2);
  const before = await manager.monitoring.snapshot();
  manager.monitoring.snapshot = async () => ({
    ...before,
    guests: [],
    toleratedHostFailures: null,
  });
  expect((await get('/metrics')).body.match(present)).toBeNull();
});

it('answers probes without details', async () => {
  const manager = new FakeManager();
  const { get } = await served(manager);
  expect(await get('/readyz')).toMatchObject({ status: 200, body: 'ok\n' });
  manager.monitoring.isReady = async () => false;
  expect(await get('/readyz')).toMatchObject({ status: 503, body: 'not ready\n' });
  expect(await get('/healthz')).toMatchObject({ status: 200, body: 'ok\n' });
});

it('has rules and a dashboard that name only metrics and label values that exist', async () => {
  const text = await scrape();
  const series = text.split('\n').filter((line) => /^\w/.test(line));
  const panels: { targets?: { expr: string }[] }[] = JSON.parse(
    read('monitoring/grafana-dashboard.json'),
  ).panels;
  const queries = [...rules, ...panels.flatMap(({ targets = [] }) => targets)].map((it) => it.expr);
  const selectors = [...queries.join('\n').matchAll(/\b((?:holdfast|process)_\w+)(\{.*?\})?/g)];
  expect(selectors.length).toBeGreaterThan(50);
  const unmatched = selectors.filter(([, name, matchers = '']) => {
    const own = series.filter((line) => /^\w+/.exec(line)?.[0] === name);
    const values = [...matchers.matchAll(/(\w+)(?:=~?|!=)"(.*?)"/g)]
      .filter(([, label]) => label !== 'job')
      // Prometheus 3 stores the bucket 60 as 60.0.
      .flatMap(([, label, all = '']) =>
        all.split('|').map((one) => `${label}="${one.replace(/\.0$/, '')}"`),
      );
    return own.length === 0 || !values.every((value) => own.some((line) => line.includes(value)));
  });
  expect(unmatched.map(([selector]) => selector)).toEqual([]);

  const documented = captures(
    read('docs/operating/monitoring.md'),
    /`((?:holdfast|process)_\w+)`/g,
  );
  expect(new Set(documented)).toEqual(new Set(captures(text, /^# TYPE (\w+)/gm)));
});

it('has alerts that pass their cases, each with a case and a runbook', () => {
  const cases = 'test/suites/monitoring/alert-cases.yaml';
  expect(promtool(['test', 'rules', cases])).toBe('accepted');
  const firing = new Set(captures(read(cases), /alertname="(\w+)"/g));
  expect(new Set(rules.map(({ alert }) => alert))).toEqual(firing);
  expect(rules.filter(({ annotations }) => annotations.runbook === undefined)).toEqual([]);
});
