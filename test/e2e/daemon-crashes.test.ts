// A real daemon that crashes or stalls: it exits at once, and the cause reaches the history, the status and the metrics.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { RealCluster, until, withProcessGuests } from './support/real-cluster.ts';

const cluster = new RealCluster();
const host = 'host-1';
const api = cluster.api(host);
const faultFile = join(cluster.folder, host, 'fault');

const events = async (type: string) =>
  (await api.call('GET /v1/history', { query: { type } })).events;
const warned = async (code: string) =>
  (await api.cluster()).warnings.find((one) => one.code === code)?.text;

async function crashBy(fault: string) {
  const daemon = cluster.daemons.get(host);
  if (daemon === undefined) throw new Error('no daemon runs');
  const ended = once(daemon, 'exit');
  if (fault === 'kill') daemon.kill('SIGKILL');
  else writeFileSync(faultFile, fault);
  const [status, signal] = await ended;
  await cluster.boot(host);
  const event = (await events('host.crashed')).find(
    ({ details }) => details?.['pid'] === daemon.pid,
  );
  return { end: status ?? signal, ...event?.details };
}

beforeAll(async () => {
  const preload = join(import.meta.dirname, 'support/planted-fault.cjs');
  vi.stubEnv('NODE_OPTIONS', `--require "${preload}" --max-old-space-size=200`);
  await cluster.start(1, withProcessGuests);
  execFileSync('mkfifo', [`${faultFile}.fifo`]);
});

afterAll(async () => {
  vi.unstubAllEnvs();
  await cluster.end();
});

it('names an uncaught error and its place', async () => {
  expect(await warned('daemon-crashed')).toBeUndefined();
  expect(await crashBy('error')).toMatchObject({
    end: 1,
    cause: 'error',
    message: 'TypeError: a planted bug',
    place: expect.stringMatching(/plantedBug.* \(planted-fault\.cjs:\d+:\d+\)$/),
  });
  await until('the status has it', async () => (await warned('daemon-crashed')) !== undefined);
  expect(await cluster.ask(host, 'host', 'why', host)).toContain('a planted bug');
});

it('exits although a thread of its pool is blocked', async () => {
  expect(await crashBy('rejection-with-blocked-thread')).toMatchObject({
    end: 1,
    message: 'RangeError: a planted rejection',
  });
  expect(await warned('optional-work-skipped')).toBeUndefined();
});

it('tells a full heap from another abort, and from a kill', async () => {
  expect(await crashBy('heap')).toMatchObject({ end: 'SIGABRT', cause: 'out-of-memory' });
  expect(await crashBy('abort')).toMatchObject({ cause: 'signal', message: 'SIGABRT' });
  expect(await crashBy('kill')).toMatchObject({ cause: 'signal' });
  expect(await warned('daemon-crashed')).toContain('has crashed 5 times');
});

it('runs without its optional work after that loop, and says so', async () => {
  expect(await warned('optional-work-skipped')).toContain('has crashed repeatedly');
  expect(await cluster.ask(host, 'host', 'why', host)).toContain('without its optional work');
});

it('forgets the crashes at a clean restart', async () => {
  await cluster.stopDaemon(host);
  await cluster.boot(host);
  expect(await warned('daemon-crashed')).toBeUndefined();
  expect(await warned('optional-work-skipped')).toBeUndefined();
});

it('reports a stall', async () => {
  writeFileSync(faultFile, '3000');
  await until('the status has it', async () => (await warned('daemon-stalled')) !== undefined);
  const lengths = (await events('host.stalled')).map(({ details }) => Number(details?.['forMs']));
  expect(Math.max(...lengths)).toBeGreaterThan(2700);
  const url = ['-s', '--unix-socket', cluster.socket(host), 'http://host/metrics'];
  const metrics = execFileSync('curl', url, { encoding: 'utf8' });
  expect(metrics).toContain('holdfast_host_daemon_stalled{host="host-1"} 1');
  const [, seconds] = /^holdfast_event_loop_delay_seconds_total (.+)/m.exec(metrics) ?? [];
  expect(Number(seconds)).toBeGreaterThan(2.7);
});
