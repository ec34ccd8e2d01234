// `make test-monitoring`: Debian's Prometheus scrapes three real daemons over HTTPS on loopback, with the supplied alert
// rules unchanged. Then one host dies.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readConfig } from '../../../src/daemon/config.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';

const hosts = ['host-1', 'host-2', 'host-3'];
const shipped = join(import.meta.dirname, '../../../monitoring');
const cluster = new RealCluster();
const addresses = new Map<string, string>();
const posted: { type: string; vmName?: string }[] = [];
const receiver = createServer((request, response) => {
  void json(request).then((event) => {
    posted.push(event as (typeof posted)[number]);
    response.end();
  });
});
let prometheus: ChildProcess | undefined;
let prometheusUrl: string;
let caFile: string;
let token: string;

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startPrometheus(): Promise<void> {
  const file = join(cluster.folder, 'prometheus.yaml');
  const config = {
    global: { scrape_interval: '2s', evaluation_interval: '2s' },
    rule_files: [join(shipped, 'alerts.yaml')],
    scrape_configs: hosts.map((host) => ({
      job_name: host,
      scheme: 'https',
      authorization: { credentials: token },
      tls_config: { ca_file: caFile, server_name: host },
      static_configs: [{ targets: [addresses.get(host)], labels: { job: 'holdfast' } }],
    })),
  };
  writeFileSync(file, JSON.stringify(config));
  const probe = createServer();
  const address = await listen(probe);
  await once(probe.close(), 'close');
  prometheusUrl = `http://${address}`;
  const data = `--storage.tsdb.path=${join(cluster.folder, 'tsdb')}`;
  prometheus = spawn(
    'prometheus',
    [`--config.file=${file}`, data, `--web.listen-address=${address}`],
    {
      stdio: ['ignore', 'ignore', openSync(join(cluster.folder, 'prometheus.log'), 'w')],
    },
  );
  await until('Prometheus is ready', () =>
    fetch(`${prometheusUrl}/-/ready`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
}

/** Returns the values of the result. */
async function query(expression: string): Promise<number[]> {
  const response = await fetch(
    `${prometheusUrl}/api/v1/query?query=${encodeURIComponent(expression)}`,
  );
  if (!response.ok) throw new Error(`${expression}: ${await response.text()}`);
  const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
  return data.result.map(({ value }) => Number(value[1]));
}

const untilTrue = (expression: string): Promise<void> =>
  until(expression, async () => (await query(expression)).length > 0);

function request(path: string, bearer?: string): Promise<{ status: number; body: string }> {
  const headers = bearer === undefined ? {} : { authorization: `Bearer ${bearer}` };
  const options = { ca: readFileSync(caFile), servername: 'host-1', headers, agent: false };
  return new Promise((resolve, reject) => {
    get(`https://${addresses.get('host-1')}${path}`, options, (response) => {
      text(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject);
    }).on('error', reject);
  });
}

beforeAll(async () => {
  // With a long lease, the guest is not paused on a busy machine.
  await cluster.start(3, (config) => `${config}timings:\n  leaseDuration: 10s\n`);
  caFile = (await readConfig(join(cluster.folder, 'host-1/config.yaml'))).tls.ca;
  const access = cluster.api('host-1');
  await access.call('POST /v1/users', {
    body: { name: 'prometheus', role: 'viewer', password: 'only-for-this-test' },
  });
  token = (await access.call('POST /v1/tokens', { body: { name: 'scrape', user: 'prometheus' } }))
    .token;
  await access.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  for (const host of hosts) {
    const { url } = await cluster.api(host).call('GET /v1/cluster/remote-access');
    addresses.set(host, new URL(url ?? '').host);
  }
  const url = `http://${await listen(receiver)}/secret-of-the-receiver`;
  await cluster.ask('host-1', 'webhook', 'create', 'log', '--url', url, '--events', 'failover.*');
  await cluster.ask('host-1', 'vm', 'create', 'web', '--memory', '96MiB', '--disk', '64MiB');
  await cluster.ask('host-1', 'vm', 'start', 'web', '--on', 'host-3');
  await startPrometheus();
});

afterAll(async () => {
  if (prometheus?.kill('SIGKILL') === true) await once(prometheus, 'exit');
  receiver.close();
  await cluster.end();
});

it('needs a viewer for the metrics, an admin for webhooks, and nobody for the probes', async () => {
  expect(await request('/healthz')).toEqual({ status: 200, body: 'ok\n' });
  expect(await request('/readyz')).toEqual({ status: 200, body: 'ok\n' });
  expect((await request('/metrics')).status).toBe(401);
  expect((await request('/metrics', token)).status).toBe(200);
  expect((await request('/v1/webhooks', token)).status).toBe(403);
});

it('scrapes all hosts, and measures the guest', async () => {
  await untilTrue('sum(up{job="holdfast"}) == 3');
  await untilTrue('min(holdfast_tolerated_host_failures) == 1');
  await untilTrue('min(holdfast_vms_by_protection{protection="protected"}) == 1');
  for (const name of ['cpu_seconds_total', 'resident_memory_bytes', 'disk_written_bytes_total'])
    await untilTrue(`holdfast_vm_${name}{vm="web"} > 0`);
  expect(await query('ALERTS{alertstate="firing"}')).toEqual([]);
});

it('fires an alert when a host dies, and records the recovery', async () => {
  cluster.cutPower('host-3');
  await untilTrue('sum(holdfast_recovery_duration_seconds_count) == 1');
  await untilTrue('ALERTS{alertname="HoldfastHostDown",host="host-3",alertstate="firing"}');
  expect(await query('count(ALERTS{alertstate="firing"})')).toEqual([1]);
  expect(posted).toContainEqual(
    expect.objectContaining({ type: 'failover.started', vmName: 'web' }),
  );
});

it('has data for each query of the dashboard', async () => {
  const { panels } = JSON.parse(readFileSync(join(shipped, 'grafana-dashboard.json'), 'utf8')) as {
    panels: { targets?: { expr: string }[] }[];
  };
  const empty: string[] = [];
  for (const { expr } of panels.flatMap(({ targets = [] }) => targets)) {
    const filled = expr.replaceAll('$job', 'holdfast').replaceAll('$__rate_interval', '1m');
    if ((await query(filled)).length === 0) empty.push(expr);
  }
  expect(empty).toEqual([]);
});

it.each(['host-1', 'host-3'])('collects a support bundle of %s without secrets', async (host) => {
  const file = join(cluster.folder, `${host}.tar.gz`);
  await cluster.ask(host, 'support-bundle', file, '--log', cluster.log(host));
  const content = execFileSync('tar', ['-xzOf', file], { encoding: 'utf8' });
  expect(content).toContain('"type":"vm.started"');
  expect(content).toContain('"kind": "webhook"');
  const secrets = [token, 'secret-of-the-receiver', 'scrypt:', 'PRIVATE KEY'];
  expect(secrets.filter((secret) => content.includes(secret))).toEqual([]);
});
