// What clients see of a host that sheds their requests.

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { maxConnectionsPerAddress } from '../../../../src/api/server/access/connections.ts';
import { maxRequestsPerUser } from '../../../../src/api/server/access/guard.ts';
import { queueLimits, RequestQueue } from '../../../../src/api/server/load/request-queue.ts';
import { remoteHost } from '../access/remote-host.ts';

/** Leaves no room in any lane until the returned function is called. */
function overload(): () => void {
  const { maxPerLane } = queueLimits;
  const end = (): void => void Object.assign(queueLimits, { maxPerLane });
  Object.assign(queueLimits, { maxPerLane: 0 });
  onTestFinished(end);
  return end;
}

function queuedRequests() {
  const { mock } = vi.spyOn(RequestQueue.prototype, 'add');
  onTestFinished(() => void vi.restoreAllMocks());
  return () => mock.calls.map(([request]) => request);
}

const web = { name: 'web', memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 20 }] };

it('refuses a request before it has any effect, and counts that', async () => {
  const { call, host, tokenOf, manager, events } = await remoteHost();
  const admin = await tokenOf('admin');
  const recorded = events.length;
  const end = overload();
  expect(await call('POST /v1/vms', admin, web)).toMatchObject({
    status: 429,
    headers: { 'retry-after': '1', 'cache-control': 'no-store' },
    body: { code: 'rate-limited', details: { kind: 'overloaded' } },
  });
  expect((await host.send('POST /v1/vms', Buffer.alloc(2 ** 23))).status).toBe(429);
  expect((await call('GET /', null)).status).toBe(429);
  end();
  expect([manager.vms(), events.length]).toEqual([[], recorded]);
  const { body } = await host.send('GET /metrics');
  expect(body).toContain('holdfast_api_requests_shed_total{class="ordinary"} 2');
  expect(body).toContain('holdfast_api_requests_shed_total{class="anonymous"} 1');
});

it('has its commands, questions and raw requests repeated by the clients', async () => {
  const { host, local, manager } = await remoteHost();
  const queued = queuedRequests();
  const end = overload();
  const replies = Promise.all([
    local.call('POST /v1/vms', { body: web }),
    host.run('inventory --list'),
    host.run('api get /v1/cluster'),
  ]);
  const lanes = ['POST /v1/vms', 'GET /v1/cluster'];
  await expect.poll(() => queued().map(({ lane }) => lane)).toEqual(expect.arrayContaining(lanes));
  end();
  expect(await replies).toMatchObject([{ name: 'web' }, { status: 0 }, { status: 0 }]);
  expect(manager.vms()).toHaveLength(1);
});

it('gives precedence only to the power actions of those who have signed in', async () => {
  const { call, send, host, tokenOf } = await remoteHost();
  await host.addVm('web');
  const operator = await tokenOf('operator');
  const streams = Array.from({ length: maxRequestsPerUser }, () =>
    send('GET /v1/events', operator),
  );
  await Promise.all(streams.map((stream) => once(stream, 'response')));
  const queued = queuedRequests();
  expect((await call('POST /v1/vms/web/start', 'expired')).status).toBe(401);
  expect((await call('POST /v1/vms/web/start', operator)).status).toBe(200);
  expect(queued().map((it) => it.class)).toEqual(['anonymous', 'power']);
});

it('makes room for a user among connections on which nobody has signed in', async () => {
  const { call, send, tokenOf, url } = await remoteHost();
  const viewer = await tokenOf('viewer');
  const [stream] = await once(send('GET /v1/events', viewer), 'response');
  const idle = Array.from({ length: maxConnectionsPerAddress }, () =>
    connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {}),
  );
  onTestFinished(() => idle.forEach((socket) => void socket.destroy()));
  await Promise.race(idle.map((socket) => once(socket, 'close')));
  expect((await call('GET /v1/vms', viewer)).status).toBe(200);
  expect(stream.destroyed).toBe(false);
});
