import { existsSync, lstatSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TSchema } from 'typebox';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { testFolder } from '../../../test/machine/cli/run-cli.ts';
import {
  eventListeners,
  hostCommands,
  type Served,
  served,
} from '../../../test/machine/cli/served-cluster.ts';
import { patiently } from '../../../test/machine/patience.ts';
import type { Manager } from '../../manager/api.ts';
import { errorCatalogue, HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import {
  ClusterStatusSchema,
  HostInfoSchema,
  VmRecoverySchema,
} from '../../schema/cluster/cluster.ts';
import { compileCheck } from '../../schema/problems.ts';
import { VmDetailSchema, VmInfoSchema } from '../../schema/vm/vm.ts';
import { createClient } from '../client/client.ts';

let folder: string;
let socketPath: string;
let host: Served;

beforeEach(async () => {
  folder = testFolder();
  socketPath = join(folder, 'run', 'api.sock');
  host = await served(undefined, { socketPath, heartbeatMs: 20 });
});

async function send(method: string, path: string, body?: string, type?: string) {
  const reply = await host.send(`${method} ${path}`, body, type);
  return { status: reply.status, body: JSON.parse(reply.body) };
}

const post = (path: string, body: unknown) => send('POST', path, JSON.stringify(body));

const good = { name: 'web', memoryBytes: 2 ** 27, disks: [{ sizeBytes: 2 ** 28 }] };

describe('the socket', () => {
  it('is for its owner only, and so is a folder that had to be made', () => {
    expect(statSync(socketPath).mode & 0o777).toBe(0o600);
    expect(statSync(join(folder, 'run')).mode & 0o777).toBe(0o700);
  });

  it('is gone after the end', async () => {
    await host.server.close();
    expect(existsSync(socketPath)).toBe(false);
  });

  it('replaces one that a killed daemon left', async () => {
    await host.server.close();
    await leaveStaleSocket(socketPath);
    expect(lstatSync(socketPath).isSocket()).toBe(true);
    await host.serve();
    expect((await send('GET', '/v1/hosts')).status).toBe(200);
  });

  it('does not replace one that answers', async () => {
    await expect(host.serve()).rejects.toMatchObject({ code: 'conflict' });
    expect((await send('GET', '/v1/hosts')).status).toBe(200);
  });

  it('does not replace a file', async () => {
    await host.server.close();
    writeFileSync(socketPath, 'precious');
    await expect(host.serve()).rejects.toThrow(/is not a socket/);
    expect(statSync(socketPath).size).toBe(8);
  });

  it('has a path that Linux can hold', async () => {
    await host.server.close();
    await expect(host.serve({ socketPath: join(folder, 'x'.repeat(120)) })).rejects.toThrow(
      /at most 107/,
    );
  });
});

describe('routes', () => {
  it.each<[string, string, TSchema]>([
    ['/v1/cluster', 'object', ClusterStatusSchema],
    ['/v1/hosts', 'list', HostInfoSchema],
    ['/v1/vms', 'list', VmInfoSchema],
    ['/v1/vms/web', 'object', VmDetailSchema],
    ['/v1/recoveries', 'list', VmRecoverySchema],
  ])('GET %s answers an %s as its schema says', async (path, kind, schema) => {
    await host.runVm('web', 'host-2');
    await host.crash('host-2');
    const { status, body } = await send('GET', path);
    expect(status).toBe(200);
    const check = compileCheck(schema);
    const values = kind === 'list' ? (body as unknown as unknown[]) : [body];
    expect(values.length).toBeGreaterThan(0);
    for (const value of values) expect(check(value)).toEqual([]);
  });

  it('creates, starts, stops and removes', async () => {
    const created = await post('/v1/vms', { ...good, policy: 'mirror', protected: false, cpus: 2 });
    expect(created.status).toBe(201);
    expect(created.body.spec).toMatchObject({ protected: false, cpus: 2 });
    const placed = { policy: 'single', hosts: ['host-2'], objectHosts: { namespace: ['host-3'] } };
    expect((await post('/v1/vms', { ...good, name: 'db', ...placed })).status).toBe(201);
    expect(host.manager.vm('db').objects.map(({ voters }) => voters)).toEqual([
      ['host-3'],
      ['host-2'],
    ]);
    expect((await post('/v1/vms/web/start', { on: 'host-2' })).body).toMatchObject({
      host: 'host-2',
    });
    const stopVm = vi.fn<Manager['stopVm']>(host.manager.stopVm.bind(host.manager));
    host.manager.stopVm = stopVm;
    expect((await post('/v1/vms/web/stop', { force: true })).body.power).toBe('off');
    expect((await send('POST', '/v1/vms/web/start')).status).toBe(200);
    expect((await post('/v1/vms/web/stop', {})).body.power).toBe('off');
    expect(stopVm.mock.calls.map(([, { force }]) => force)).toEqual([true, false]);
    expect((await send('DELETE', '/v1/vms/web')).status).toBe(200);
    expect(host.manager.vms()).toMatchObject([{ name: 'db' }]);
  });

  it('makes tokens, where the host can', async () => {
    expect(await createClient([socketPath]).createToken()).toBe('join');
    const createToken = () => Promise.reject(new HoldfastError('unauthorized', 'No.'));
    const refusing = { hostCommands: { ...hostCommands, createToken } };
    const elsewhere = await host.serve({ ...refusing, socketPath: join(folder, 'other.sock') });
    const sockets = [join(folder, 'none.sock'), elsewhere.socketPath];
    expect(await createClient([...sockets, socketPath]).createToken()).toBe('join');
    await expect(createClient(sockets).createToken()).rejects.toMatchObject({ message: 'No.' });
    await host.server.close();
    await host.serve(refusing);
    expect(await send('POST', '/v1/hosts/tokens')).toMatchObject({
      status: 401,
      body: { code: 'unauthorized', message: 'No.' },
    });
  });
});

describe('bad requests are refused, with the key and what was expected', () => {
  it.each<[string, object, RegExp]>([
    ['an unknown key', { protcted: false }, /unknown key `protcted`: expected one of name, /i],
    [
      'an unknown key inside',
      { disks: [{ sizeBytes: 2 ** 28, size: 1 }] },
      /unknown key `disks\[0\]\.size`: expected one of sizeBytes, from, full, policy/i,
    ],
    ['a missing key', { memoryBytes: undefined }, /missing key `memoryBytes`: expected a whole/i],
    ['a negative size', { memoryBytes: -5 }, /`memoryBytes` is -5: expected .* from 16 MiB/],
    [
      'a negative disk',
      { disks: [{ sizeBytes: -1 }] },
      /`disks\[0\]\.sizeBytes` is -1: expected a whole number of bytes/,
    ],
    [
      'a disk that is no multiple of a block',
      { disks: [{ sizeBytes: 2 ** 28 + 1 }] },
      /multiple of 4096/,
    ],
    ['too much memory', { memoryBytes: limits.maxMemoryBytes + 1 }, /`memoryBytes` is/],
    ['no disk', { disks: [] }, /`disks` is \[\]: expected a list of 1 to 16 disks/],
    ['a text as number', { memoryBytes: '134217728' }, /`memoryBytes` is "134217728"/],
    ['half a processor', { cpus: 0.5 }, /`cpus` is 0.5: expected a whole number from 1/],
    ['a bad name', { name: 'web 1' }, /`name` is "web 1": expected a name of 1 to 63/],
    ['a long name', { name: 'a'.repeat(64) }, /`name` is/],
    ['an unknown policy', { policy: 'gold' }, /`policy` is "gold": .*default, single, mirror/],
    [
      'an unknown policy of a disk',
      { disks: [{ sizeBytes: 2 ** 28, policy: 'toString' }] },
      /`disks\[0\]\.policy` is "toString"/,
    ],
    [
      'an impossible policy',
      { policy: { failuresToTolerate: 9, stripes: 1 } },
      /`policy` is .*expected the name of a storage policy, or failuresToTolerate \(0 to 3\)/,
    ],
    ['a text as hosts', { hosts: 'h1,h2' }, /`hosts` is "h1,h2": expected a list of hosts/],
    ['a number as host', { hosts: ['h1', 2, 'h3'] }, /`hosts\[1\]` is 2: expected a text/],
    [
      'a host as hosts of an object',
      { objectHosts: { disk0: 'h1' } },
      /`objectHosts.disk0` is "h1": expected a list of hosts/,
    ],
    ['a wrong priority', { priority: 'urgent' }, /expected highest, high, medium/],
  ])('%s', async (_what, change, message) => {
    const answer = await post('/v1/vms', { ...good, ...change });
    expect(answer).toMatchObject({ status: 400, body: { code: 'bad-request' } });
    expect(answer.body.message).toMatch(message);
    expect(answer.body.todo).toBe('');
    expect(host.manager.vms()).toEqual([]);
  });

  it('names the mistyped key before the missing one, and several at once', async () => {
    const { body } = await post('/v1/vms', { name: 'web', memroyBytes: 1, disks: [], cpus: 0 });
    expect(body.message).toMatch(
      /^Unknown key `memroyBytes`.*missing key `memoryBytes`.*; and 1 more\.$/,
    );
  });

  it('unknown keys of commands', async () => {
    await host.addVm('web');
    expect((await post('/v1/vms/web/start', { host: 'a' })).body.message).toMatch(
      /unknown key `host`/i,
    );
    expect((await post('/v1/vms/web/stop', { force: 'yes' })).body.message).toMatch(
      /true or false/,
    );
    expect((await post('/v1/hosts/tokens', { n: 1 })).body.message).toMatch(/expected no keys/);
  });

  it('what is no JSON, no object or too large', async () => {
    expect(await send('POST', '/v1/vms', '{"name":')).toMatchObject({ status: 400 });
    expect(await send('POST', '/v1/vms', '[]')).toMatchObject({ status: 400 });
    expect(await send('POST', '/v1/vms', 'null')).toMatchObject({ status: 400 });
    expect(await send('POST', '/v1/vms', 'name=web', 'text/x')).toMatchObject({ status: 415 });
    const large = await send('POST', '/v1/vms', JSON.stringify({ name: 'x'.repeat(300_000) }));
    expect(large).toMatchObject({ status: 413, body: { code: 'bad-request' } });
  });

  it('a route that is not there', async () => {
    expect(await send('GET', '/v1/nothing')).toMatchObject({
      status: 404,
      body: { code: 'bad-request', message: 'There is no GET /v1/nothing in this API.' },
    });
  });
});

describe("the manager's errors", () => {
  it.each([
    ['unknown-vm', 404],
    ['name-in-use', 409],
    ['policy-unsatisfiable', 422],
    ['no-capacity', 507],
    ['inaccessible', 503],
    ['lock-held', 409],
    ['outcome-unknown', 504],
    ['guest-failed', 500],
  ] as const)('%s is status %i', async (code, status) => {
    host.manager.createVm = () => Promise.reject(new HoldfastError(code, 'It is so.'));
    const answer = await post('/v1/vms', good);
    expect(answer).toMatchObject({ status, body: { code, message: 'It is so.' } });
    expect(answer.body.todo).toBe(errorCatalogue[code].hint);
  });

  it('a name in use', async () => {
    await host.addVm('web');
    expect(await post('/v1/vms', good)).toMatchObject({
      status: 409,
      body: { code: 'name-in-use' },
    });
  });

  it('an unknown VM, also with a strange name', async () => {
    expect(await send('GET', '/v1/vms/nobody')).toMatchObject({
      status: 404,
      body: { code: 'unknown-vm' },
    });
    await expect(createClient([socketPath]).vm('a/../b?c')).rejects.toMatchObject({
      code: 'unknown-vm',
    });
  });

  it('anything else is internal, and does not end the server', async () => {
    host.manager.createVm = () => Promise.reject(new TypeError('x is undefined'));
    expect(await post('/v1/vms', good)).toMatchObject({ status: 500, body: { code: 'internal' } });
    expect((await send('GET', '/v1/hosts')).status).toBe(200);
  });
});

describe('events', () => {
  it('come from the past, then live, and end with the server', async () => {
    const listeners = eventListeners(host.manager);
    host.emit('one');
    host.emit('two');
    const texts: string[] = [];
    const lost: string[] = [];
    const stop = new AbortController();
    const client = createClient([socketPath]);
    for await (const event of client.events({
      signal: stop.signal,
      onLost: (reason) => {
        lost.push(reason);
        stop.abort();
      },
    })) {
      if (event.type !== 'vm.ready') continue;
      texts.push(event.text);
      if (texts.length === 2) host.emit('three');
      if (texts.length === 3) void host.server.close();
    }
    expect(texts).toEqual(['one', 'two', 'three']);
    expect(lost).toEqual([`${socketPath}: the host ended the stream`]);
    expect(listeners.size).toBe(0);
  });

  it('go on after the daemon was restarted, none of them twice', async () => {
    host.emit('one');
    const texts: string[] = [];
    const stop = new AbortController();
    for await (const event of createClient([socketPath]).events({ signal: stop.signal })) {
      if (event.type !== 'vm.ready') continue;
      texts.push(event.text);
      if (texts.length === 1) {
        await host.server.close();
        await host.serve();
        host.emit('two');
      }
      if (texts.length === 2) stop.abort();
    }
    expect(texts).toEqual(['one', 'two']);
  });

  it('forgets a reader that left', async () => {
    const listeners = eventListeners(host.manager);
    const stop = new AbortController();
    const reading = createClient([socketPath]).events({ signal: stop.signal });
    host.emit('one');
    await reading.next();
    expect(listeners.size).toBe(1);
    stop.abort();
    await reading.next();
    await expect.poll(() => listeners.size, patiently).toBe(0);
  });

  it('show signs of life', async () => {
    const text = await new Promise<string>((resolve, reject) => {
      const call = request({ socketPath, path: '/v1/events', agent: false }, (response) => {
        let seen = '';
        expect(response.headers['content-type']).toMatch(/^text\/event-stream/);
        response.on('data', (part) => {
          seen += part;
          if ((seen.match(/^:$/gm) ?? []).length < 3) return;
          call.destroy();
          resolve(seen);
        });
      });
      call.on('error', reject);
      call.end();
    });
    expect(text).toMatch(/^: live$/m);
  });
});

describe('the client', () => {
  it('asks the next host where one is dead or frozen', async () => {
    const frozen = join(folder, 'frozen.sock');
    const silent = createServer(() => undefined);
    await new Promise<void>((resolve) => silent.listen(frozen, resolve));
    const stale = join(folder, 'stale.sock');
    await leaveStaleSocket(stale);
    const missing = join(folder, 'missing.sock');
    const client = createClient([missing, stale, frozen, socketPath], { questionTimeoutMs: 500 });
    expect((await client.cluster()).cluster).toBe('virtual');
    await client.call('POST /v1/vms', { body: good });
    expect(host.manager.vms()).toHaveLength(1);
    silent.close();
  });

  it('does not take a stall of its own process for the silence of the host', async () => {
    const asked = createClient([socketPath], { questionTimeoutMs: 2000 }).cluster();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100);
    expect((await asked).cluster).toBe('virtual');
  });

  it('says why nobody answers', async () => {
    const client = createClient([join(folder, 'missing.sock')]);
    await expect(client.vms()).rejects.toMatchObject({
      code: 'unreachable',
      message: expect.stringMatching(/missing\.sock: there is no such socket/),
    });
  });

  it('asks for thousands of VMs by their names', async () => {
    const names = [...Array<string>(2000).fill('database-server'), 'web'];
    await host.addVm('web');
    await host.addVm('database-server');
    await host.run('vm metadata set backup last 1 web');
    const { values } = await createClient([socketPath]).call('GET /v1/metadata', {
      query: { service: 'backup', key: 'last', vms: names },
    });
    expect(values).toMatchObject([{ name: 'web', value: 1 }]);
  });

  it('understands a refusal of what does not even reach the API', async () => {
    await expect(createClient([socketPath]).vm('x'.repeat(2 ** 20))).rejects.toMatchObject({
      code: 'bad-request',
      hint: '',
    });
  });

  it('waits for a command for as long as the host works on it', async () => {
    const created = await host.manager.createVm(good);
    host.manager.createVm = () => sleep(1000, created);
    const client = createClient([socketPath], { commandTimeoutMs: 500 });
    await expect(client.call('POST /v1/vms', { body: good })).resolves.toMatchObject({
      name: good.name,
    });
  });

  it('never sends a command twice: without an answer its outcome is unknown', async () => {
    await host.server.close();
    await host.serve({ heartbeatMs: 60_000 });
    const [created, answer] = [await host.manager.createVm(good), Promise.withResolvers<void>()];
    const createVm = vi.fn<Manager['createVm']>(() => answer.promise.then(() => created));
    host.manager.createVm = createVm;
    const client = createClient([socketPath, socketPath], { commandTimeoutMs: 50 });
    const failed = await client
      .call('POST /v1/vms', { body: good })
      .catch((error: unknown) => error);
    answer.resolve();
    expect(failed).toMatchObject({ name: 'ApiError', code: 'outcome-unknown' });
    expect(createVm).toHaveBeenCalledOnce();
  });
});

/** As SIGKILL leaves it: the file is there, nobody listens. */
async function leaveStaleSocket(path: string): Promise<void> {
  const { spawnSync } = await import('node:child_process');
  const code = `require('net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`;
  spawnSync(process.execPath, ['-e', code]);
}
