// `holdfast events` and `vm timeline`, while host-2 is down.

import { beforeEach, expect, it } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { exchange } from '../../../src/api/client/exchange.ts';
import type { ClusterEvent } from '../../../src/model/events.ts';
import { HistoryPageSchema, VmTimelineSchema } from '../../../src/schema/monitoring/history.ts';
import { compileCheck } from '../../../src/schema/problems.ts';
import { patiently } from '../patience.ts';
import { type Served, served } from './served-cluster.ts';

let host: Served;
/** When the events of a test begin: after those of the cluster itself. */
const zero = Date.UTC(2026, 0, 1, 0, 0, 20);

const run = (line: string, io = {}) => host.run(line, io);
const textsOf = (out: string) => out.match(/(?<="text":")[^"]*/g) ?? [];

beforeEach(async () => {
  host = await served();
  await host.crash('host-2');
  await host.cluster.run(30_000 - host.cluster.now());
});

it('prints events by time, type and number, over several pages, and names a missing host', async () => {
  const texts = Array.from({ length: 1200 }, (_, index) => `e${index}`);
  for (const [index, text] of texts.entries()) host.emit(text, { at: zero + index });
  const listed = async (options: string) => textsOf((await run(`events -o json ${options}`)).out);
  expect(await listed('--since 2026-01-01 --type vm')).toEqual(texts);
  expect(await listed('-n 1100')).toEqual(texts.slice(100));
  expect(await listed('--no-follow')).toEqual(texts.slice(1100));
  const range = '--since 2026-01-01T01:00:20.005+01:00 --until 2026-01-01T00:00:20.007';
  expect(await listed(`${range} --type vm,failover.started`)).toEqual(['e5', 'e6']);
  expect(await listed('--type failover')).toEqual([]);
  expect(await run('events -n 1')).toEqual({
    status: 0,
    out: '2026-01-01 00:00:21.199  host-1      vm.ready              e1199\n',
    err: 'Warning: host-2 does not answer. No copy of its events was found.\n',
  });
  const page = await createClient([host.socketPath]).call('GET /v1/history', {
    query: { limit: 2 },
  });
  expect(compileCheck(HistoryPageSchema)(page)).toEqual([]);
});

it("counts a duration back from the cluster's time, not from this machine's", async () => {
  const socketPath = `${host.folder}/dated.sock`;
  await host.serve({ socketPath, clock: { wallTime: () => zero + 60_000 } });
  host.emit('old', { at: zero });
  host.emit('new', { at: zero + 9000 });
  const { out } = await run(`events --socket ${socketPath} -o json --type vm --since 55s`);
  expect(textsOf(out)).toEqual(['new']);
});

it('refuses bad options and parameters', async () => {
  for (const options of [
    '--since 2026-02-30',
    '--since 5',
    '-n 0',
    '--vm a,',
    '--until 1h -f',
    '--since 1h --until 2h',
  ]) {
    expect([options, (await run(`events ${options}`)).status]).toEqual([options, 2]);
  }
  expect((await run('events --type vm.start')).err).toContain('There is no event type "vm.start"');
  for (const query of ['?cursor=x', '?limit=1001', '?since=-1', '?vm=a&vm=b', '/stream?type=x']) {
    const reply = exchange(host.socketPath, { method: 'GET', path: `/v1/history${query}` }, 5000);
    await expect(reply).rejects.toMatchObject({ code: 'bad-request' });
  }
});

it('follows across a restart of the API, without a gap or a repeat', async () => {
  for (const text of ['zero', 'one']) host.emit(text);
  const closed = new AbortController();
  let out = '';
  const running = run('events -o json -n 1 --type vm --follow', {
    closed: closed.signal,
    out: (text: string) => (out += text),
  });
  const later = () => host.cluster.run(200).then(() => out);
  await expect.poll(later, patiently).toContain('one');
  await host.server.close();
  host.emit('two');
  await host.serve();
  await expect.poll(later, patiently).toContain('two');
  host.emit('three');
  await expect.poll(later, patiently).toContain('three');
  closed.abort();
  expect((await running).status).toBe(0);
  expect(textsOf(out).filter((text) => text !== 'zero')).toEqual(['one', 'two', 'three']);
});

it('draws a timeline to scale, from the events of the target if the master has died', async () => {
  const [vm, vmName] = ['3f2a', 'removed'];
  const restart = { finding: 'hostSilent', host: 'h9', epoch: 1, evidence: ['h9 is silent'] };
  const steps: [number, string, object?][] = [
    [
      2000,
      'failover.detected',
      { from: 'h9', epoch: 1, failedAt: zero, detectedAt: zero + 2000, election: null },
    ],
    [3000, 'failover.lockFree'],
    [3000, 'failover.waiting', { reason: 'storage' }],
    [4000, 'failover.accessible'],
    [4000, 'failover.placed'],
    [5000, 'vm.started', { restart: { ...restart, master: 'h8', term: 2, at: zero + 4000 } }],
    [6000, 'vm.ready'],
    [7000, 'vm.paused'],
    [7500, 'vm.resumed'],
  ];
  for (const [at, type, details] of steps) {
    host.emit(type, { at: zero + at, type, vm, vmName, details } as ClusterEvent);
  }
  expect((await run(`vm timeline ${vmName}`)).out).toBe(`\
2026-01-01 00:00:20 UTC  Outage on h9: restarted on host-1, 6.0 s in all, downtime 5.0 s
  failover.detected
  detection            2.0 s  |##########                    |
  lease                1.0 s  |          #####               |
  storage wait         1.0 s  |               #####          |  failover.waiting
  placement             0 ms  |                    .         |
  start                1.0 s  |                    #####     |
  guest ready          1.0 s  |                         #####|
  Evidence of master h8 (term 2): its host was unreachable on both networks
  - h9 is silent

2026-01-01 00:00:27 UTC  Outage on host-1: resumed on host-1, 500 ms in all, downtime 500 ms
  vm.paused
  paused              500 ms  |##############################|

Warning: host-2 does not answer. No copy of its events was found.
`);
  const { out } = await run(`vm timeline ${vmName} -o json`);
  expect(compileCheck(VmTimelineSchema)(JSON.parse(out))).toEqual([]);
  expect((await run('vm timeline nobody')).err).toContain('nobody');
});

it("finds a user's audit records behind pages of other events, and sets how long they stay", async () => {
  const request = { tokenId: null, source: '::1', method: 'POST', path: '/v1/vms', fields: {} };
  for (const user of ['ann', 'bob']) {
    const audit = { ...request, user, userId: `id-${user}`, result: 'ok' };
    host.emit(`by ${user}`, { at: zero, type: 'audit.change', audit });
  }
  for (let index = 0; index < 1100; index += 1) host.emit('other');
  expect(textsOf((await run('events -o json --user ann')).out)).toEqual(['by ann']);
  expect(textsOf((await run('events -o json --user id-bob,eve')).out)).toEqual(['by bob']);

  expect((await run('cluster audit-retention')).out).toBe('Audit records stay for 365 days.\n');
  expect((await run('cluster audit-retention 89d')).status).toBe(2);
  await run('cluster audit-retention 730d');
  expect(await host.json('cluster audit-retention')).toEqual({ keepMs: 730 * 86_400_000 });
});
