// What every command does with its options and its output: repetition, `~`, and control characters.

import { homedir } from 'node:os';
import { beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { runCaptured } from './run-cli.ts';
import { type Served, served } from './served-cluster.ts';

const create = ['vm', 'create', 'web', '--memory', '1G', '--disk', '1G'];
let host: Served;
beforeEach(async () => {
  host = await served();
});

const cli = (...args: string[]) => host.run(args);

describe('a repeated option', () => {
  it('adds to a list, may repeat its value, and overrides only a global option', async () => {
    for (const name of ['db', 'dns']) await host.addVm(name);
    const { status, out } = await cli(
      ...[...create, '--after', 'db', '--after', 'dns,db', '--memory', '1024M'],
      ...[
        '--storage-hosts',
        'host-1',
        '--storage-hosts',
        'host-2,host-3',
        '-o',
        'yaml',
        '-o',
        'json',
      ],
    );
    expect([status, JSON.parse(out).name]).toEqual([0, 'web']);
    expect(host.manager.vm('web').spec.after).toEqual(['db', 'dns']);
    expect(host.manager.object('web/disk0').voters).toEqual(['host-1', 'host-2', 'host-3']);
  });

  it.each([
    [[...create, '--memory', '2G'], '--memory is given twice'],
    [['vm', 'start', 'web', '--on', 'host-1', '--on', 'host-2'], '--on is given twice'],
    [
      ['vm', 'set', 'web', '--protected', 'on', '--protected', 'false'],
      '--protected is given twice',
    ],
    [
      ['vm', 'set', 'web', '--affinity', 'host-1,required=on', '--affinity', 'host-2'],
      'with and without',
    ],
  ])('is refused where a value would be lost: %j', async (args, why) => {
    const { status, err } = await cli(...args);
    expect(err).toContain(why);
    expect([status, host.manager.vms()]).toEqual([2, []]);
  });
});

it('says which size it took for a decimal-looking unit or a rounded fraction', async () => {
  const { err } = await cli('vm', 'create', 'web', '--memory', '2GB', '--disk', 'size=1.1G');
  expect(err).toContain('note: 2GB is read as 2GiB (2147483648 bytes).\n');
  expect(err).toContain('note: 1.1G is rounded up to 1127MiB');
  expect(host.manager.vm('web').spec).toMatchObject({ memoryBytes: 2 ** 31 });
});

it('expands ~ where the shell does not', async () => {
  const { err } = await runCaptured(['vm', 'list', '--context=~/no-such-context']);
  expect(err).toContain(`${homedir()}/no-such-context`);
});

it('warns of a boot image that no host has, but not if a host does not announce its images', async () => {
  const offer = (name: string) => {
    const { virtual } = host.cluster.machine(name);
    virtual.capabilities = { ...virtual.capabilities, bootImages: ['counter'] };
    return host.cluster.run(2000);
  };
  await offer('host-1');
  await offer('host-2');
  expect((await cli(...create, '--boot', 'linux')).err).not.toContain('cannot start');
  await cli('vm', 'remove', 'web');
  await offer('host-3');
  expect((await cli(...create, '--boot', 'linux')).err).toContain(
    'warning: web cannot start: no host has the boot image linux. Choose one of disk, counter',
  );
});

describe('control characters in a label', () => {
  const label = 'x\u001b[31mRED\nFAKE: \u009b2J\u202e\r';
  const addWeb = (separate: string) => host.addVm('web', { separate });

  it('are escaped in text, beside the colours of the command itself', async () => {
    await addWeb(label);
    const { out } = await host.run('vm show web', {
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
    await addWeb(separate);
    const { out } = await cli('vm', 'show', 'web', '-o', format);
    expect(out.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
    expect(parse(out).spec.separate).toBe(separate);
  });
});

describe('metadata that would not be stored as given', () => {
  it('is refused by the command', async () => {
    const { status, err } = await host.run('vm metadata set a b 12345678901234567890 web');
    expect(err).toContain('it would become 12345678901234567000');
    expect(status).toBe(2);
  });

  it.each([
    ['[9007199254740993]', 'cannot be stored exactly'],
    ['1e999', 'too large'],
    ['{"__proto__":1}', '`__proto__`'],
    ['"caf\xe9"', 'not UTF-8'],
  ])('is refused by the API: %s', async (value, why) => {
    const body = `{"changes":[{"vm":"web","service":"a","key":"b","value":${value}}]}`;
    await host.addVm('web');
    const reply = await host.send('PUT /v1/metadata', Buffer.from(body, 'latin1'));
    expect(reply).toMatchObject({ status: 400, body: expect.stringContaining(why) });
    expect((await host.json('vm metadata get a b')).values).toEqual([]);
  });
});
