// The command line against a real API server with a fake manager: what is said, where, and with which
// exit status.

import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type ApiServer, serveApi } from '../../../src/api/server/server.ts';
import { runCli } from '../../../src/cli/program.ts';
import type { Io } from '../../../src/cli/shell/io.ts';
import { readConfig } from '../../../src/daemon/config.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { FakeManager, silentLog } from './fake-manager.ts';

let folder: string;
let socket: string;
let manager: FakeManager;
let server: ApiServer;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'hf-cli-'));
  socket = join(folder, 'api.sock');
  manager = new FakeManager();
  const createToken = async (): Promise<string> => 'secret';
  server = await serveApi({
    socketPath: socket,
    manager,
    hostCommands: { createToken, shareCaKey: async () => ({ added: [], holders: [] }) },
    log: silentLog,
  });
});
afterEach(async () => {
  await server.close();
  rmSync(folder, { recursive: true, force: true });
});

interface Outcome {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

async function run(args: readonly string[], options: Partial<Io> = {}): Promise<Outcome> {
  let out = '';
  let err = '';
  const io: Io = {
    out: (text) => (out += text),
    err: (text) => (err += text),
    closed: new AbortController().signal,
    errIsTerminal: false,
    env: { HOME: folder },
    style: (_format, text) => text,
    ...options,
  };
  const status = await runCli(args, io);
  return { status, out, err };
}

/** With the socket of the test's server. */
const cli = (...args: string[]): Promise<Outcome> => run([...args, '--socket', socket]);

const file = (name: string, text: string): string => {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
};

const create = ['vm', 'create', 'web', '--memory', '96MiB', '--disk', '256MiB'];

describe('exit status 2, one line what, one line what to do', () => {
  it.each<[string, string[], RegExp]>([
    ['an unknown command', ['vm', 'crate'], /unknown command 'crate'/i],
    ['an unknown option', ['vm', 'list', '--al'], /unknown option '--al'/i],
    ['a missing argument', ['vm', 'start'], /missing required argument 'name'/i],
    ['an argument too many', ['vm', 'list', 'x'], /too many arguments/i],
    ['a missing option', ['host', 'run'], /required option '--config <file>' not specified/i],
    ['a wrong format', ['vm', 'list', '--output', 'xml'], /Allowed choices are table, json/],
    [
      'no size',
      ['vm', 'create', 'a', '--memory', 'much', '--disk', '1GiB'],
      /Expected a size such as/,
    ],
    [
      'a negative size',
      ['vm', 'create', 'a', '--memory', '-5MiB', '--disk', '1GiB'],
      /'-5MiB' is invalid/,
    ],
    [
      'a negative disk',
      ['vm', 'create', 'a', '--memory', '96MiB', '--disk', '-1'],
      /'-1' is invalid/,
    ],
    [
      'too little memory',
      ['vm', 'create', 'a', '--memory', '1', '--disk', '1GiB'],
      /from 16MiB to 8TiB/,
    ],
    [
      'an odd disk',
      ['vm', 'create', 'a', '--memory', '96MiB', '--disk', '2000001'],
      /multiple of 4096/,
    ],
    [
      'a bad name',
      ['vm', 'create', 'a:b', '--memory', '96MiB', '--disk', '1GiB'],
      /'a:b' is invalid/,
    ],
    ['no memory', ['vm', 'create', 'a', '--disk', '1GiB'], /--memory is missing/],
    [
      'no name',
      ['vm', 'create', '--memory', '96MiB', '--disk', '1GiB'],
      /name of the VM is missing/,
    ],
    ['more vCPUs than QEMU takes', [...create, '--cpus', '255'], /whole number from 1 to 254/],
    ['no processor', [...create, '--cpus', '0'], /whole number from 1 to 254/],
    ['too few hosts', ['demo', '--hosts', '2'], /whole number from 3 to 9/],
    ['a stop of nothing', ['demo', '--stop'], /--stop needs --context/],
    [
      'two tokens',
      [
        'host',
        'join',
        '--token',
        'a',
        '--token-file',
        'b',
        '--name',
        'n',
        '--dir',
        'd',
        '--storage-address',
        'a:1',
        '--ha-address',
        'a:2',
      ],
      /Either --token or --token-file/,
    ],
    ['no context file', ['vm', 'list', '--context', '/nowhere/context'], /cannot be read/],
    ['context and socket', ['vm', 'list', '--context', 'a', '--socket', 'b'], /exclude each other/],
  ])('%s', async (_what, args, message) => {
    const { status, out, err } = await run(args);
    expect(err).toMatch(message);
    expect(err.trimEnd().split('\n')).toHaveLength(2);
    expect(err).toMatch(/^error: /);
    expect({ status, out }).toEqual({ status: 2, out: '' });
    expect(manager.calls).toEqual([]);
  });

  it('is JSON with --output json', async () => {
    const { status, out, err } = await run(['vm', 'start', '--output', 'json']);
    expect({ status, out }).toEqual({ status: 2, out: '' });
    expect(JSON.parse(err)).toEqual({
      error: {
        code: 'wrong-usage',
        message: "Missing required argument 'name'.",
        todo: expect.stringMatching(/--help/),
      },
    });
  });

  it('shows help where a command is missing, on standard error', async () => {
    const { status, out, err } = await run(['vm']);
    expect({ status, out }).toEqual({ status: 2, out: '' });
    expect(err).toMatch(/create .*\n\s+start/s);
  });

  it('help that was asked for is no error', async () => {
    const { status, out, err } = await run(['vm', 'create', '--help']);
    expect({ status, err }).toEqual({ status: 0, err: '' });
    expect(out).toMatch(/--memory <size>/);
    expect(await run(['--version'])).toMatchObject({ status: 0, out: '0.4.0\n' });
  });
});

describe('exit status 1', () => {
  it('says what the host said', async () => {
    expect(await cli('vm', 'show', 'nobody')).toEqual({
      status: 1,
      out: '',
      err: 'error: There is no VM nobody.\nRun `holdfast vm list` to see the VMs that this host knows.\n',
    });
  });

  it('as JSON too', async () => {
    manager.add('web');
    const { status, out, err } = await cli(...create, '--output', 'json');
    expect({ status, out }).toEqual({ status: 1, out: '' });
    expect(JSON.parse(err).error).toMatchObject({ code: 'name-in-use', todo: '' });
  });

  it('prints no hint line where there is no hint', async () => {
    manager.failure = new HoldfastError('conflict', 'It is so.');
    expect((await cli(...create)).err).toBe('creating web ...\nerror: It is so.\n');
  });

  it('sets and gets metadata, and fails where some VM was not changed', async () => {
    manager.add('web');
    manager.add('db');
    const set = await cli('vm', 'metadata', 'set', 'backup', 'last', '{"n":1}', 'web', 'db');
    expect(set).toMatchObject({ status: 0, err: '' });
    expect(set.out).toMatch(/^web +set\ndb +set$/m);
    expect(manager.calls.pop()).toEqual([
      'setMetadata',
      { vm: 'web', service: 'backup', key: 'last', value: { n: 1 } },
      { vm: 'db', service: 'backup', key: 'last', value: { n: 1 } },
    ]);
    const options = ['--expected', 'null', '--revision', '7'];
    const some = await cli('vm', 'metadata', 'set', 'b', 'k', 'null', 'web', 'gone', ...options);
    expect(some.status).toBe(1);
    expect(some.out).toMatch(/^web +set\ngone +There is no VM gone$/m);
    expect(manager.calls.pop()?.[1]).toEqual({
      vm: 'web',
      service: 'b',
      key: 'k',
      value: null,
      expected: null,
      revision: 7,
    });
    const got = await cli('vm', 'metadata', 'get', 'backup', 'last', 'web');
    expect(got.out).toMatch(/^web +7 +\{"n":1\}\nlost +inaccessible$/m);
    expect(manager.calls.pop()).toEqual(['metadata', 'backup', 'last', ['web']]);
    await cli('vm', 'metadata', 'get', 'backup', 'last');
    expect(manager.calls.pop()).toEqual(['metadata', 'backup', 'last', undefined]);
    expect((await cli('vm', 'metadata', 'set', 'b', 'k', '{', 'web')).status).toBe(2);
  });

  it('gives each disk its policy, and takes back that it is required', async () => {
    const args = ['vm', 'create', 'web', '--memory', '96MiB', '--disk', '1GiB'];
    await cli(...args, '--disk', '256MiB,policy=single,required=no');
    expect(manager.calls.pop()?.[1]).toMatchObject({
      disks: [{ sizeBytes: 2 ** 30 }, { sizeBytes: 2 ** 28, policy: 'single', required: false }],
    });
    for (const disk of ['1GiB,size=2', '1GiB,required=maybe', ',required=no']) {
      expect((await cli('vm', 'create', 'x', '--memory', '96MiB', '--disk', disk)).status).toBe(2);
    }
    const set = await cli('vm', 'set', 'web', '--disk', 'disk1', '--required', 'yes');
    expect(set.out).toBe('VM web requires disk1.\n');
    expect(manager.calls.pop()).toEqual(['setRequired', 'web', 'disk1', true]);
  });

  it('boots what is on a disk that is there already, and nothing else unasked: the built-in guest writes to it', async () => {
    const args = ['vm', 'create', 'old', '--memory', '1GiB', '--disk', 'path=/mnt/nfs/old.qcow2'];
    await cli(...args);
    expect(manager.calls.pop()?.[1]).toMatchObject({ boot: 'disk' });
    await cli(...args, '--boot', 'counter');
    expect(manager.calls.pop()?.[1]).toMatchObject({ boot: 'counter' });
    const file = join(folder, 'vm.yaml');
    writeFileSync(file, 'name: old\nmemory: 1GiB\ndisks: [{path: /mnt/nfs/old.qcow2}]\n');
    await cli('vm', 'create', '-f', file);
    expect(manager.calls.pop()?.[1]).toMatchObject({ boot: 'disk' });
    const set = await cli('vm', 'set', 'old', '--boot', 'counter');
    expect(set.out).toBe('VM old will boot counter at its next start.\n');
    expect(manager.calls.pop()).toEqual(['setBoot', 'old', 'counter']);
    for (const half of [[], ['--disk', 'disk1'], ['--required', 'no']])
      expect((await cli('vm', 'set', 'old', ...half)).status).toBe(2);
  });

  it('takes disks at paths, of any name, and says that they stay', async () => {
    const create = (disk: string) =>
      cli('vm', 'create', 'web', '--memory', '96MiB', '--disk', '1GiB', '--disk', disk);
    const sent = async (disk: string) => {
      expect(await create(disk)).toMatchObject({ status: 0 });
      manager.known.clear();
      return (manager.calls.pop() as [string, { disks: unknown[] }])[1].disks[1];
    };
    expect(await sent('path=/a,b c/d.img')).toEqual({ path: '/a,b c/d.img' });
    expect(await sent('path=/a,b.img,format=qcow2')).toEqual({
      path: '/a,b.img',
      format: 'qcow2',
    });
    for (const disk of ['path=', 'path=a', 'path=/a/', 'path=/a/../b', 'path=/a,format=vmdk']) {
      expect((await create(disk)).status).toBe(2);
    }

    const path = '/mnt/nfs/web.qcow2';
    const { spec } = manager.add('web');
    const disks = [...spec.disks, { name: 'disk1', path, format: 'qcow2' as const }];
    manager.known.set('web', { ...manager.add('web'), spec: { ...spec, disks } });
    expect((await cli('vm', 'list')).out).toContain(`256 MiB + ${path}`);
    expect((await cli('vm', 'show', 'web')).out).toMatch(
      /Restarted +2026-01-02 03:04:05 by host-1 in term 5: its host was unreachable on both networks\n +it ran on host-2\n/,
    );
    expect((await cli('vm', 'show', 'web')).out).toMatch(
      /\nDISK +PATH +FORMAT\ndisk1 +\/mnt\/nfs\/web\.qcow2 +qcow2\n$/,
    );
    expect((await cli('vm', 'remove', 'web')).out).toBe(`Removed VM web. Not deleted: ${path}.\n`);
  });

  it('gives a disk another policy, and says what is to be done for it', async () => {
    manager.add('web');
    const set = await cli('disk', 'set-policy', 'web/disk0', 'gold');
    expect(manager.calls.pop()).toEqual(['setDiskPolicy', 'web', 'disk0', 'gold']);
    expect(set.out).toMatch(
      /^Set the policy of web\/disk0 to gold \(failuresToTolerate 1, stripes 1, thin\)\. Not compliant yet: .*1 of the 2 whole copies.*`holdfast object show web\/disk0`/,
    );
    const json = await cli('--output', 'json', 'disk', 'set-policy', 'web/disk0', 'gold');
    expect(JSON.parse(json.out)).toMatchObject({ vmName: 'web', label: 'disk0' });
    expect((await cli('disk', 'set-policy', 'web', 'gold')).status).toBe(2);
  });

  it('lists objects and draws one', async () => {
    manager.add('web');
    const { out } = await cli('object', 'list');
    expect(out).toMatch(
      /^web\/disk0 +256 MiB +1 failure +1 of 2 +1 of 3 +inaccessible +It has 1 of the 2/m,
    );
    const tree = (await cli('object', 'show', 'web/disk0')).out;
    expect(tree).toMatch(/^Accessible +no: disk0 lacks host-3$/m);
    expect(tree.slice(tree.indexOf('\n\n') + 2)).toBe(
      [
        'web/disk0',
        '├─ mirror 0',
        '│  └─ stripe 0',
        '│     └─ c on host-1: active',
        '├─ mirror 1',
        '│  └─ stripe 0',
        '│     └─ d on host-2, device /mnt/nvme1: degraded',
        '└─ voters, 2 of 3 needed',
        '   ├─ host-1 (data): reachable',
        '   ├─ host-2 (data): degraded',
        '   └─ host-3 (witness): absent',
        '',
      ].join('\n'),
    );
    const json = await cli('object', 'list', '--vm', 'web', '--problems', '--output', 'json');
    expect(JSON.parse(json.out)).toMatchObject([{ label: 'disk0', vmName: 'web' }]);
    expect((await cli('object', 'show', 'web/disk7')).status).toBe(1);
  });

  it('makes, shows and removes policies, and says what they need', async () => {
    const made = await cli('policy', 'create', 'gold', '--failures-to-tolerate', '2', '--thick');
    expect(made).toMatchObject({ status: 0, err: '' });
    expect(made.out).toMatch(
      /^Created policy gold: tolerates 2 failures on 5 hosts, 1 stripe, thick/,
    );
    expect((await cli('policy', 'create', 'gold', '--failures-to-tolerate', '1')).err).toMatch(
      /Storage policy "gold" already exists/,
    );
    expect((await cli('policy', 'default', 'gold')).status).toBe(0);
    const { out } = await cli('policy', 'list');
    expect(out).toMatch(/^mirror +1 failure +1 +thin +any +3 +built in$/m);
    expect(out).toMatch(/^gold +2 failures +1 +thick +any +5 +default$/m);
    expect((await cli('policy', 'show', 'default')).out).toMatch(/^Policy gold: /);
    expect((await cli('policy', 'remove', 'gold')).err).toMatch(/"gold" is the default/);
    expect((await cli('policy', 'remove', 'mirror')).err).toMatch(/"mirror" is a built-in policy/);
    expect((await cli('policy', 'default', 'single')).status).toBe(0);
    expect((await cli('policy', 'remove', 'gold')).out).toBe('Removed policy gold.\n');
    expect((await cli('policy', 'show', 'gold')).err).toMatch(/no storage policy "gold"/);
    const wrong = await cli('policy', 'create', 'x', '--failures-to-tolerate', '4');
    expect(wrong.status).toBe(2);
    const quick = ['policy', 'create', 'quick', '--failures-to-tolerate', '1', '--class'];
    expect((await cli(...quick, 'fast')).out).toMatch(
      /^Created policy quick: .*, on fast devices\.$/m,
    );
    expect((await cli('policy', 'list')).out).toMatch(/^quick +1 failure +1 +thin +fast +3$/m);
    expect((await cli(...quick, 'cheap')).status).toBe(2);
  });

  it('for an unknown policy, which only the host knows', async () => {
    const { status, err } = await cli(...create, '--policy', 'gold');
    expect(status).toBe(1);
    expect(err).toMatch(/`policy` is "gold": expected one of the policies default, /);
  });

  it('where no host answers', async () => {
    const { status, err } = await run(['vm', 'list', '--socket', join(folder, 'none.sock')]);
    expect(status).toBe(1);
    expect(err).toMatch(/No host answers.*there is no such socket/);
  });

  it('keeps a message of many lines on one', async () => {
    manager.failure = new HoldfastError('no-capacity', 'First\n  second');
    expect((await cli(...create)).err).toMatch(/^creating web \.\.\.\nerror: First second\n.*\n$/);
  });
});

describe('vm', () => {
  it('create sends what the options say', async () => {
    const { status, out, err } = await cli(
      ...create,
      ...[
        '--disk',
        '1GiB',
        '--cpus',
        '2',
        '--policy',
        'mirror-3',
        '--boot',
        'disk',
        '--hosts',
        'h1, h2,h3',
        '--unprotected',
      ],
    );
    expect({ status, out, err }).toEqual({
      status: 0,
      out: 'Created VM web (id id-web). It is powered off.\n',
      err: 'creating web ...\n',
    });
    expect(manager.calls).toEqual([
      [
        'createVm',
        {
          name: 'web',
          memoryBytes: 96 * 2 ** 20,
          disks: [{ sizeBytes: 2 ** 28 }, { sizeBytes: 2 ** 30 }],
          cpus: 2,
          policy: 'mirror-3',
          boot: 'disk',
          hosts: ['h1', 'h2', 'h3'],
          protected: false,
        },
      ],
    ]);
  });

  it('create wants hosts with commas between them', async () => {
    const { status, err } = await cli(...create, '--hosts', 'h1,,h3');
    expect({ status, calls: manager.calls }).toEqual({ status: 2, calls: [] });
    expect(err).toMatch(/Expected host names separated by commas/);
  });

  it('create boots the built-in guest unless told otherwise', async () => {
    await cli(...create);
    expect(manager.calls[0]?.[1]).toMatchObject({ boot: 'counter' });
  });

  it('shows progress in place on a terminal, and none with JSON', async () => {
    const terminal = await run([...create, '--socket', socket], { errIsTerminal: true });
    expect(terminal.err).toBe('\rcreating web ...\r\u001b[K');
    expect((await cli('vm', 'start', 'web', '--output', 'json')).err).toBe('');
  });

  it('starts, stops and removes', async () => {
    manager.add('web');
    expect((await cli('vm', 'start', 'web', '--on', 'host-2')).out).toBe(
      'VM web is running on host-2.\n',
    );
    expect((await cli('vm', 'stop', 'web', '--force')).out).toBe('VM web is off.\n');
    expect((await cli('--output', 'json', 'vm', 'remove', 'web')).out).toBe(
      '{\n  "removed": "web"\n}\n',
    );
    expect(manager.calls).toEqual([
      ['startVm', 'web', { on: 'host-2' }],
      ['stopVm', 'web', { force: true }],
      ['removeVm', 'id-web'],
    ]);
  });

  it('list and show, for people', async () => {
    expect((await cli('vm', 'list')).out).toMatch(/^There are no VMs/);
    manager.add('web');
    const list = (await cli('vm', 'list')).out;
    expect(list).toMatch(/^NAME +POWER +HOST +READY +PROTECTION +MEMORY +DISKS +ADDRESSES +NOTE\n/);
    expect(list).toMatch(
      /\nweb +off +- +no +unprotected: it is switched off +128 MiB +256 MiB +-\n$/,
    );
    const reason = 'its power-off is recorded later';
    const protection = { status: 'pending', reason } as const;
    manager.known.set('db', { ...manager.add('db'), protection, note: reason });
    expect((await cli('vm', 'list')).out).toMatch(
      /\ndb .* pending +128 MiB +256 MiB +- +its power-off is recorded later\n$/,
    );
    const show = (await cli('vm', 'show', 'web')).out;
    expect(show).toMatch(/^Name +web\n/);
    expect(show).toMatch(
      /\ndisk0 +256 MiB +1 failure +host-1 host-2 host-3 +host-1:active host-2:degraded +disk0 lacks/,
    );
  });

  it('list and show, for programs', async () => {
    manager.add('web');
    expect(JSON.parse((await cli('vm', 'list', '--output', 'json')).out)).toMatchObject([
      { name: 'web' },
    ]);
    const show = JSON.parse((await cli('vm', 'show', 'web', '--output=json')).out);
    expect(show).toMatchObject({ name: 'web', objects: [{ name: 'disk0' }] });
  });
});

describe('vm create -f', () => {
  const whole = `# a comment
name: web
memory: 96MiB
disks:
  - size: 256MiB
    policy: mirror
  - size: 1GiB
policy:
  failuresToTolerate: 0
  stripes: 2
priority: high
`;

  it('takes the VM from the file', async () => {
    expect((await cli('vm', 'create', '-f', file('vm.yaml', whole))).status).toBe(0);
    expect(manager.calls[0]?.[1]).toEqual({
      name: 'web',
      memoryBytes: 96 * 2 ** 20,
      disks: [{ sizeBytes: 2 ** 28, policy: 'mirror' }, { sizeBytes: 2 ** 30 }],
      policy: { failuresToTolerate: 0, stripes: 2 },
      priority: 'high',
      boot: 'counter',
    });
  });

  it('with a disk that is there already', async () => {
    const one = whole.replace('size: 1GiB', 'path: /mnt/nfs/a b.img\n    format: raw');
    expect((await cli('vm', 'create', '-f', file('vm.yaml', one))).status).toBe(0);
    expect(manager.calls[0]?.[1]).toMatchObject({
      disks: [{ sizeBytes: 2 ** 28 }, { path: '/mnt/nfs/a b.img', format: 'raw' }],
    });
    for (const wrong of ['path: /a\n    size: 1GiB', 'format: raw']) {
      const text = whole.replace('size: 1GiB', wrong);
      expect((await cli('vm', 'create', '-f', file('vm.yaml', text))).err).toMatch(
        /:7: disks\[1\]: expected `size` \(a new disk\), `from` .* or `path`/,
      );
    }
  });

  it('with the hosts of its objects', async () => {
    const placed = `${whole}hosts: [h1]\nobjectHosts:\n  disk1: [h2]\n`;
    expect((await cli('vm', 'create', '-f', file('vm.yaml', placed))).status).toBe(0);
    expect(manager.calls[0]?.[1]).toMatchObject({ hosts: ['h1'], objectHosts: { disk1: ['h2'] } });
    const wrong = await cli('vm', 'create', '-f', file('vm.yaml', placed.replace('[h2]', 'h2')));
    expect(wrong.err).toMatch(/:14: objectHosts.disk1: expected a list of hosts/);
  });

  describe('with several VMs', () => {
    const vm = (name: string, more = '') =>
      `---\n{name: ${name}, memory: 1G, disks: [1G], ${more}}\n`;
    const createFrom = (text: string, ...more: string[]) =>
      cli('vm', 'create', '-f', file('vms.yaml', text), ...more);

    it('creates all, from several files too, and prints an array for programs', async () => {
      const other = ['-f', file('c.yaml', vm('c')), '--output', 'json'];
      const { out } = await createFrom(vm('a') + vm('b'), ...other);
      expect(JSON.parse(out)).toMatchObject([{ name: 'a' }, { name: 'b' }, { name: 'c' }]);
      const one = await createFrom(vm('d'), '--output', 'json');
      expect(JSON.parse(one.out)).toMatchObject({ name: 'd' });
    });

    it('creates none if one is invalid, or does not fit the cluster', async () => {
      const invalid = await createFrom(vm('a') + vm('b', 'cpus: 0') + vm('c', 'prio: 1'));
      expect(invalid.err).toMatch(/^error: \S+:4: cpus: .*\nerror: \S+:6: prio: .*\n$/);
      manager.add('b');
      const unfit = await createFrom(
        vm('a') + vm('b') + vm('c', 'policy: gold, storageHosts: [h9]'),
      );
      expect(unfit.err).toMatch(/VM b exists already; c: .* policy gold; c: there is no host h9/);
      expect([invalid.status, unfit.status, manager.calls]).toEqual([2, 1, []]);
    });

    it('says which were created if a later one fails', async () => {
      const createVm = manager.createVm.bind(manager);
      manager.createVm = async (request) => {
        if (request.name === 'b') throw new HoldfastError('no-capacity', 'No space');
        return createVm(request);
      };
      const { status, err } = await createFrom(vm('a') + vm('b') + vm('c'));
      expect(err).toContain('error: b: No space. Created before it: a.\n');
      expect([status, [...manager.known.keys()]]).toEqual([1, ['a']]);
    });
  });

  it('under another name', async () => {
    await cli('vm', 'create', 'other', '-f', file('vm.yaml', whole));
    expect(manager.calls[0]?.[1]).toMatchObject({ name: 'other' });
  });

  it.each<[string, string, string, RegExp]>([
    [
      'an unknown key',
      'priority: high',
      'prority: high',
      /:11: prority: unknown key, did you mean priority/,
    ],
    ['an unknown key inside', 'size: 1GiB', 'sze: 1GiB', /:7: disks\[1\]\.sze: unknown key/],
    ['a negative size', '96MiB', '-96MiB', /:3: memory: expected a size .*negative/],
    ['a size out of bounds', '1GiB', '1B', /:7: disks\[1\]\.size: expected a size from/],
    ['a wrong policy', 'stripes: 2', 'stripes: 99', /:10: policy.stripes: .* 1 to 12/],
    ['no YAML', 'memory: 96MiB', 'memory: [', /:\d+: invalid YAML/],
    ['a missing key', 'memory: 96MiB\n', '', /:2: memory: is missing; expected a size/],
    ['a bad name', 'name: web', 'name: w b', /:2: name: expected a name/],
  ])('names key and line: %s', async (_what, from, to, message) => {
    const { status, err } = await cli(
      'vm',
      'create',
      '-f',
      file('vm.yaml', whole.replace(from, to)),
    );
    expect(err).toMatch(message);
    expect(err).toMatch(/^error: \S+vm\.yaml:\d+: /);
    expect(status).toBe(2);
    expect(manager.calls).toEqual([]);
  });

  it('refuses what is no map, what is not there, and options beside it', async () => {
    expect((await cli('vm', 'create', '-f', file('vm.yaml', '- 1\n'))).err).toMatch(/expected/);
    expect((await cli('vm', 'create', '-f', file('vm.yaml', ''))).status).toBe(2);
    expect((await cli('vm', 'create', '-f', join(folder, 'none.yaml'))).err).toMatch(
      /cannot be read/,
    );
    const both = await cli('vm', 'create', '-f', file('vm.yaml', whole), '--memory', '96MiB');
    expect(both).toMatchObject({ status: 2, err: /--file and --memory exclude/ as never });
  });
});

describe('cluster and hosts', () => {
  it('status and list', async () => {
    const status = (await cli('cluster', 'status')).out;
    expect(status).toMatch(/Master +host-1\n/);
    expect(status).toMatch(/host-2 +hostDown +failed .* no disk\n/);
    expect(status).toMatch(/vm-b +storage +disk0 of vm-b lacks host-3\.\n/);
    expect((await cli('host', 'list')).out).toMatch(
      /^NAME +STATE .*\nhost-1 +master +reachable +1 +2 +2 GiB/,
    );
    expect((await cli('host', 'list')).out).toMatch(
      /^host-1 .* device \/mnt\/nvme1: it is not there any more$/m,
    );
    expect(JSON.parse((await cli('cluster', 'status', '--output', 'json')).out)).toMatchObject({
      master: 'host-1',
    });
  });

  it('status --check fails while there is a warning that is not ignored', async () => {
    expect((await cli('cluster', 'status', '--check')).status).toBe(0);
    manager.warnings = [{ code: 'host-down', text: 'host-2 is down', fix: 'Bring it back.' }];
    expect((await cli('cluster', 'status')).status).toBe(0);
    const checked = await cli('cluster', 'status', '--check');
    expect(checked).toMatchObject({ status: 1, err: '' });
    expect(checked.out).toContain('\nwarning host-down: host-2 is down\n  Bring it back.\n');
    const ignoring = async (codes: string) =>
      (await cli('cluster', 'status', '--check', '--ignore', codes)).status;
    expect(await ignoring('vm-degraded,host-down')).toBe(0);
    expect(await ignoring('vm-degraded')).toBe(1);
    expect(await ignoring('host-dwon')).toBe(2);
  });

  it.each([
    ['degraded', 'degraded'],
    ['none', 'not redundant'],
  ] as const)('a protected VM whose redundancy is %s does not look safe', async (state, word) => {
    const redundancy = { state, tolerates: 0, text: 'losing host-1 would lose its data' };
    const protection = { status: 'protected' } as const;
    manager.known.set('web', { ...manager.add('web'), protection, redundancy });
    const said = `${word}: ${redundancy.text}`;
    expect((await cli('vm', 'list')).out).toMatch(new RegExp(`protected, ${word} .* ${said}\n`));
    expect((await cli('vm', 'show', 'web')).out).toMatch(new RegExp(`Redundancy +${said}\n`));
  });

  it('show one host with its devices', async () => {
    const { out } = await cli('host', 'show', 'host-1');
    expect(out).toMatch(/^State +master$/m);
    expect(out).toMatch(/^main +large +ok +512 GiB +1 TiB +3 +4\.3 ms$/m);
    expect(out).toMatch(/^\/mnt\/nvme1 +fast +failed +- +- +1 +- +it is not there any more$/m);
    expect((await cli('host', 'show', 'host-9')).err).toMatch(/The cluster has no host host-9/);
  });

  it('token', async () => {
    expect((await cli('host', 'token')).out).toBe('secret\n');
    expect(JSON.parse((await cli('host', 'token', '--output', 'json')).out)).toEqual({
      token: 'secret',
    });
  });

  it('init makes a host that can be run, and does not touch a folder in use', async () => {
    const dir = join(folder, 'h1');
    const args = ['cluster', 'init', '--dir', dir, '--host', 'host-1'];
    const addresses = ['--storage-address', '127.0.0.1:7440', '--ha-address', '127.0.0.1:7441'];
    const made = await run([...args, ...addresses, '--output', 'json']);
    expect(made).toMatchObject({ status: 0, err: '' });
    const { cluster, host, config } = JSON.parse(made.out);
    expect({ cluster, host }).toEqual({ cluster: 'holdfast', host: 'host-1' });
    expect(await readConfig(config)).toMatchObject({ name: 'host-1', cluster: 'holdfast' });
    const again = await run([...args, ...addresses]);
    expect(again).toMatchObject({ status: 1, err: /exists and is not empty/ as never });
  });

  it.each(['--skip-mount-check', '--shared'])(
    'add-device takes a plain directory with %s',
    async (flag) => {
      const [dir, device] = [join(folder, 'h1'), join(folder, 'device')];
      const addresses = ['--storage-address', '127.0.0.1:7440', '--ha-address', '127.0.0.1:7441'];
      await run(['cluster', 'init', '--dir', dir, '--host', 'h1', ...addresses]);
      mkdirSync(device);
      const add = [
        'host',
        'add-device',
        device,
        '--class',
        'fast',
        '--config',
        join(dir, 'config.yaml'),
      ];
      expect((await run(add)).err).toMatch(/Nothing is mounted at .*\n.*--skip-mount-check/);
      expect(await run([...add, flag])).toMatchObject({ status: 0, err: '' });
    },
  );

  it('join refuses what is no token', async () => {
    const token = file('token', 'nonsense\n');
    const args = ['--name', 'host-2', '--dir', join(folder, 'h2')];
    const addresses = ['--storage-address', '127.0.0.1:7442', '--ha-address', '127.0.0.1:7443'];
    const { status, out } = await run([
      'host',
      'join',
      '--token-file',
      token,
      ...args,
      ...addresses,
    ]);
    expect({ status, out }).toEqual({ status: 1, out: '' });
  });
});

describe('the context', () => {
  it('is a file, by option or environment, with paths from its folder', async () => {
    const context = file('context', '\ufeffsockets: [dead.sock, api.sock]\r\n---\r\n');
    expect((await run(['host', 'list', '--context', context])).status).toBe(0);
    const env = { HOLDFAST_CONTEXT: context };
    expect((await run(['host', 'list'], { env })).status).toBe(0);
  });

  it('is the usual file otherwise', async () => {
    execFileSync('mkdir', ['-p', join(folder, '.config/holdfast')]);
    file('.config/holdfast/context', JSON.stringify({ sockets: [socket] }));
    expect((await run(['host', 'list'])).status).toBe(0);
  });

  it('is checked', async () => {
    const context = file('context', 'socket: api.sock\n');
    const { status, err } = await run(['host', 'list', '--context', context]);
    expect(status).toBe(2);
    expect(err).toMatch(/context:1: socket: unknown key, did you mean sockets/);
  });
});

describe('events', () => {
  it('are followed until nobody reads any more', async () => {
    manager.happen('one');
    const closed = new AbortController();
    let out = '';
    const running = run(['events', '--output', 'json', '--socket', socket], {
      closed: closed.signal,
      out: (text) => {
        out += text;
        if (out.includes('two')) closed.abort();
      },
    });
    await expect.poll(() => out).toMatch(/one/);
    manager.happen('two');
    expect((await running).status).toBe(0);
    expect(
      out
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line).text),
    ).toEqual(['one', 'two']);
  });

  it('fail where no host answers', async () => {
    expect((await run(['events', '--socket', join(folder, 'none.sock')])).status).toBe(1);
  });
});
