// What every command does with its options and its output: repetition, `~`, and control characters.

import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { type ApiServer, serveApi } from '../../../src/api/server/server.ts';
import type { HostInfo } from '../../../src/manager/api.ts';
import { FakeManager, silentLog } from './fake-manager.ts';
import { runCaptured } from './run-cli.ts';

const create = ['vm', 'create', 'web', '--memory', '1G', '--disk', '1G'];
const manager = new FakeManager();
let folder: string;
let server: ApiServer;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'hf-values-'));
  const socketPath = join(folder, 'api.sock');
  server = await serveApi({ socketPath, manager, hostCommands: {}, log: silentLog });
});
afterAll(async () => {
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});
beforeEach(() => {
  vi.restoreAllMocks();
  manager.known.clear();
  manager.calls.length = 0;
});

const cli = (...args: string[]) => runCaptured(['--socket', server.socketPath, ...args]);

describe('a repeated option', () => {
  it('adds to a list, may repeat its value, and overrides only a global option', async () => {
    const { status, out } = await cli(
      ...[...create, '--after', 'db', '--after', 'dns,db', '--memory', '1024M'],
      ...['--storage-hosts', 'h1', '--storage-hosts', 'h2,h3', '-o', 'yaml', '-o', 'json'],
    );
    expect([status, JSON.parse(out).name]).toEqual([0, 'web']);
    expect(manager.calls[0]?.[1]).toMatchObject({
      after: ['db', 'dns'],
      hosts: ['h1', 'h2', 'h3'],
    });
  });

  it.each([
    [[...create, '--memory', '2G'], '--memory is given twice'],
    [['vm', 'start', 'web', '--on', 'h1', '--on', 'h2'], '--on is given twice'],
    [
      ['vm', 'set', 'web', '--protected', 'on', '--protected', 'false'],
      '--protected is given twice',
    ],
    [['vm', 'set', 'web', '--affinity', 'h1,required=on', '--affinity', 'h2'], 'with and without'],
  ])('is refused where a value would be lost: %j', async (args, why) => {
    const { status, err } = await cli(...args);
    expect(err).toContain(why);
    expect([status, manager.calls]).toEqual([2, []]);
  });
});

it('says which size it took for a decimal-looking unit or a rounded fraction', async () => {
  const { err } = await cli('vm', 'create', 'web', '--memory', '2GB', '--disk', 'size=1.1G');
  expect(err).toContain('note: 2GB is read as 2GiB (2147483648 bytes).\n');
  expect(err).toContain('note: 1.1G is rounded up to 1127MiB');
  expect(manager.calls[0]?.[1]).toMatchObject({ memoryBytes: 2 ** 31 });
});

it('expands ~ where the shell does not', async () => {
  const { err } = await runCaptured(['vm', 'list', '--context=~/no-such-context']);
  expect(err).toContain(`${homedir()}/no-such-context`);
});

it('warns of a boot image that no host has, but not if a host does not announce its images', async () => {
  const host = manager.hosts()[0] as HostInfo;
  const offer = {
    accelerator: 'kvm',
    bridges: [],
    vlanBridges: [],
    machineTypes: [],
    cpuModels: [],
    features: [],
  };
  const known = { ...host, capabilities: { ...offer, bootImages: ['counter'] } };
  const hosts = vi.spyOn(manager, 'hosts').mockReturnValue([known, known]);
  expect((await cli(...create, '--boot', 'linux')).err).toContain(
    'warning: web cannot start: no host has the boot image linux. Choose one of disk, counter',
  );
  manager.known.clear();
  hosts.mockReturnValue([known, { ...host, capabilities: offer }]);
  expect((await cli(...create, '--boot', 'linux')).err).not.toContain('cannot start');
});

describe('control characters in a label', () => {
  const label = 'x\u001b[31mRED\nFAKE: \u009b2J\u202e\r';
  const addWeb = (separate: string): void => {
    const web = manager.add('web');
    manager.known.set('web', { ...web, spec: { ...web.spec, separate } });
  };

  it('are escaped in text, beside the colours of the command itself', async () => {
    addWeb(label);
    const { out } = await runCaptured(['--socket', server.socketPath, 'vm', 'show', 'web'], {
      style: (_format, text) => `\u001b[1m${text}\u001b[22m`,
    });
    expect(out).toContain('\u001b[22mx\\u001b[31mRED\\nFAKE: \\u009b2J\\u202e\\r\n');
    const plain = out.replaceAll('\u001b[1m', '').replaceAll('\u001b[22m', '');
    expect(plain).toBe((await cli('vm', 'show', 'web')).out);
  });

  it.each([
    ['json', label],
    ['yaml', label],
    ['yaml', 'a\u202eb'],
  ])('are escaped in %s, which keeps the value', async (format, separate) => {
    addWeb(separate);
    const { out } = await cli('vm', 'show', 'web', '-o', format);
    expect(out.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
    expect(parse(out).spec.separate).toBe(separate);
  });
});

describe('metadata that would not be stored as given', () => {
  it('is refused by the command', async () => {
    const { status, err } = await cli(
      'vm',
      'metadata',
      'set',
      'a',
      'b',
      '12345678901234567890',
      'web',
    );
    expect(err).toContain('it would become 12345678901234567000');
    expect([status, manager.calls]).toEqual([2, []]);
  });

  it.each([
    ['[9007199254740993]', 'cannot be stored exactly'],
    ['1e999', 'too large'],
    ['{"__proto__":1}', '`__proto__`'],
    ['"caf\xe9"', 'not UTF-8'],
  ])('is refused by the API: %s', async (value, why) => {
    const body = `{"changes":[{"vm":"web","service":"a","key":"b","value":${value}}]}`;
    const headers = { 'content-type': 'application/json' };
    const reply = await new Promise<string>((resolve, reject) => {
      request(
        { socketPath: server.socketPath, method: 'PUT', path: '/v1/metadata', headers },
        (response) =>
          void text(response).then((said) => resolve(`${response.statusCode} ${said}`), reject),
      )
        .on('error', reject)
        .end(Buffer.from(body, 'latin1'));
    });
    expect(reply).toMatch(/^400 /);
    expect(reply).toContain(why);
    expect(manager.calls).toEqual([]);
  });
});
