// The parts of a service check: which addresses may be a guest's, an HTTP request, and a command.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { connectOnLink } from '../../../src/platform/linux/link-socket.ts';
import { CommandChecks } from '../../../src/qemu/checks/command.ts';
import { httpGet } from '../../../src/qemu/checks/connection.ts';
import { candidatesOf } from '../../../src/qemu/checks/neighbours.ts';

it("considers only addresses on the card's own segment", () => {
  const own = [
    { device: 'br0', address: '192.0.2.1', prefixLength: 24 },
    { device: 'br0.20', address: '198.51.100.1', prefixLength: 24 },
    { device: 'storage0', address: '203.0.113.1', prefixLength: 24 },
  ];
  const network = { own, vlans: [{ device: 'br0.20', id: 20, parent: 'br0' }], neighbours: [] };
  const nic = { name: 'nic0', mac: '02:00:00:00:00:01', model: 'virtio', bridge: 'br0' } as const;
  const claimed = ['192.0.2.1', '192.0.2.7', '198.51.100.7', '203.0.113.7', '::ffff:192.0.2.8'];
  expect(candidatesOf(nic, claimed, network)).toMatchObject([{ address: '192.0.2.7' }]);
  expect(candidatesOf({ ...nic, vlan: 20 }, claimed, network)).toMatchObject([
    { device: 'br0.20' },
  ]);
  expect(candidatesOf({ ...nic, vlan: 30 }, claimed, network)).toEqual([]);
  const untagged = { ...network, vlans: [{ device: 'br0', id: 30, parent: 'br0' }] };
  expect(candidatesOf({ ...nic, vlan: 30 }, claimed, untagged)).toMatchObject([{ device: 'br0' }]);
});

it.each([
  ['passed', 'HTTP/1.1 302 Found\r\nLocation: /other\r\n\r\n'],
  ['HTTP status 503', 'HTTP/1.1 503 Busy\r\n\r\n'],
  ['not valid HTTP', 'SSH-2.0\r\n'],
  ['too long', 'HTTP/1.1 102 Processing\r\n\r\n'.repeat(5000)],
  ['closed', 'HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n'],
  ['no answer', ''],
])('judges an HTTP reply: %s', async (wanted, reply) => {
  const server = createServer((client) =>
    client.on('error', () => {}).on('data', () => client.write(reply)),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { address, port } = server.address() as AddressInfo;
  const signal = AbortSignal.timeout(30_000);
  const socket = await connectOnLink({ device: 'lo', address }, port, signal);
  onTestFinished(() => void socket.destroy());
  const outcome = await httpGet(
    socket,
    address,
    '/',
    reply === '' ? AbortSignal.timeout(20) : signal,
  );
  expect(JSON.stringify(outcome)).toContain(wanted);
});

it('does not start a command again while it hangs', async () => {
  let nowMs = 0;
  let starts = 0;
  let end: object | null = null;
  const clock = {
    now: () => nowMs,
    after(ms: number, callback: () => void) {
      nowMs += ms;
      queueMicrotask(callback);
    },
  };
  const run = async (name: string) => ({
    kind: 'done',
    result: name === 'exec' ? { pid: ++starts } : end,
  });
  const checks = new CommandChecks(clock as never, { run } as never);
  const check = () => checks.run('pg_isready', false);
  expect([(await check()).kind, (await check()).kind, starts]).toEqual(['failed', 'failed', 1]);
  end = { exitCode: 2 };
  expect(await check()).toEqual({ kind: 'failed', why: 'exit status 2', exitCode: 2 });
  end = { exitCode: 0 };
  expect([await check(), starts]).toEqual([{ kind: 'passed' }, 2]);
});

it('gives the agent of Windows no quote in an argument, because it would escape that', async () => {
  const calls: unknown[] = [];
  async function run(name: string, call: unknown) {
    if (name === 'exec') calls.push(call);
    return { kind: 'done', result: name === 'exec' ? { pid: 1 } : { exitCode: 0 } };
  }
  const clock = { now: () => 0, after: (_: number, go: () => void) => go() };
  const checks = new CommandChecks(clock as never, { run } as never);
  await checks.run('sc query db | find RUNNING', true);
  await checks.run('"C:\\My App\\check.exe" | find "ok!"', true);
  expect(calls).toEqual([
    { program: 'cmd.exe', args: ['/c', 'sc query db | find RUNNING'], input: '' },
    {
      program: 'cmd.exe',
      args: [
        '/v:on',
        '/c',
        'set /p Q=& cmd.exe /c @!Q!C:\\My App\\check.exe!Q! ^| find !Q!ok^^!!Q!',
      ],
      input: '"\r\n',
    },
  ]);
});
