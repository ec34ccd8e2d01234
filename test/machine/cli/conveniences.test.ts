// Output formats, aliases, several VMs in one command, `--watch` and shell completion, against a real API server.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { commandsOf, fullName, silentProgram } from '../../../scripts/reference/command-tree.ts';
import { argumentKind } from '../../../src/cli/completion/value-kinds.ts';
import { compareNames } from '../../../src/manager/name-order.ts';
import { runCaptured } from './run-cli.ts';
import { type Served, served, webVm } from './served-cluster.ts';

/** Serves the VMs db and web. `cli` finds the host through a context file. */
async function twoVms() {
  const host = await served();
  for (const name of ['db', 'web']) await host.addVm(name);
  const env = { HOLDFAST_CONTEXT: host.file('context', 'sockets: [dead.sock, api.sock]') };
  return { ...host, cli: (line: string, io = {}) => runCaptured(line.split(' '), { env, ...io }) };
}

describe('-o', () => {
  it('is taken anywhere in the line', async () => {
    const { cli } = await twoVms();
    for (const line of [
      '-o json vm list',
      'vm -ojson list',
      'vm list -o=json',
      'vm ls --output=json',
    ]) {
      expect(JSON.parse((await cli(line)).out)).toMatchObject([{ name: 'db' }, { name: 'web' }]);
    }
  });

  it('yaml has the fields of json, also for a YAML 1.1 reader', async () => {
    const { cli } = await twoVms();
    const json = JSON.parse((await cli('vm show web -o json')).out);
    expect(json.power).toBe('off');
    expect(parse((await cli('vm show web -o yaml')).out, { version: '1.1' })).toEqual(json);
  });

  it('formats errors, also of a line that does not parse and after `disk serve`', async () => {
    const { cli, folder } = await twoVms();
    expect(parse((await cli('vm lst -o yaml')).err).error.code).toBe('wrong-usage');
    const { err } = await cli(`disk serve gone/disk0 --socket ${folder}/nbd -o json`);
    expect(JSON.parse(err).error.code).toBe('unknown-vm');
  });

  it('leaves the value of another option alone', async () => {
    const { cli, manager } = await twoVms();
    await cli('vm create new --memory 1GiB --disk 1GiB --anti-affinity -old');
    expect(manager.vm('new').spec.separate).toBe('-old');
  });
});

it.each([
  ['host ls', 'host list'],
  ['vm rm', 'vm remove'],
  ['policy delete', 'policy remove'],
  ['vm restart', 'vm reboot'],
  ['vm shutdown', 'vm stop'],
])('`%s` is `%s`', async (alias, name) => {
  const help = (command: string) => runCaptured([...command.split(' '), '--help']);
  expect(await help(alias)).toEqual(await help(name));
});

it('sorts names in natural order', () => {
  const sorted = ['9', '101', 'a', 'Web', 'web', 'web-2', 'web02', 'web2', 'web2b', 'Web10', 'x'];
  expect(sorted.toReversed().sort(compareNames)).toEqual(sorted);
});

describe('several VMs', () => {
  it('start in order and once each, whichever fails', async () => {
    const { cli } = await twoVms();
    const { status, out, err } = await cli('vm start web gone db web --on host-2');
    expect(status).toBe(1);
    expect(out).toBe('VM web is running on host-2.\nVM db is running on host-2.\n');
    expect(err).toContain('error: gone: There is no VM gone');
  });

  it('give a list as JSON, where one VM gives an object', async () => {
    const { cli, manager } = await twoVms();
    await cli('vm start web db');
    const { status, out, err } = await cli('vm stop web gone db --force -o json');
    expect(status).toBe(1);
    expect(JSON.parse(out)).toMatchObject([{ name: 'web' }, { name: 'db' }]);
    expect(JSON.parse(err)).toMatchObject({ vm: 'gone', error: { code: 'unknown-vm' } });
    expect(manager.vm('db').power).toBe('off');
    await cli('vm start web');
    expect(JSON.parse((await cli('vm stop web -o json')).out)).toMatchObject({ name: 'web' });
  });
});

it('lists the disks of all VMs or of one, with those at paths', async () => {
  const { cli, addVm } = await twoVms();
  await addVm('app', { disks: [...webVm.disks, { path: '/mnt/a', format: 'raw' }] });
  const { out } = await cli('disk list');
  expect(out).toMatch(/^db\/disk0 +4 MiB .* 1 failure +host-1,host-2 +yes +ok$/m);
  expect(out).toMatch(/^app\/disk1 .* \/mnt\/a \(raw\)$/m);
  expect(JSON.parse((await cli('disk ls app -o json')).out)).toMatchObject([
    { vm: 'app', disk: 'disk0', kind: 'disk' },
    { vm: 'app', disk: 'disk1', kind: 'path', state: null },
  ]);
});

it('takes, lists, reverts to and removes snapshots, and fills in a name that is left out', async () => {
  const { cli, runVm } = await twoVms();
  await runVm('app');
  expect((await cli('snapshot revert app')).err).toContain('VM app has no snapshots');
  expect((await cli('snapshot create app')).out).toBe('Created snapshot snap1 of VM app.\n');
  const made = await cli('snapshot create app new --description tested -o json');
  expect(JSON.parse(made.out)).toEqual({ vm: 'app', snapshot: 'new' });
  expect((await cli('snapshot list app')).out).toMatch(
    /^snap1 .*\nnew .* ready +running +tested$/m,
  );
  expect((await cli('disk list app --layers')).out).toMatch(
    /^app\/disk0-s\d .* writes after snapshot snap1$/m,
  );
  await cli('vm stop app');
  expect((await cli('snapshot remove app')).err).toContain('several snapshots: snap1, new');
  expect((await cli('snapshot revert app')).out).toBe('Reverted VM app to snapshot new.\n');
  expect(await cli('snapshot revert app snap1')).toMatchObject({ status: 1, out: '' });
  expect(await cli('snapshot revert app snap1 --remove-later')).toMatchObject({ status: 0 });
  expect((await cli('snapshot list app')).out).not.toMatch(/^new .* ready /m);
  expect((await cli('snapshot remove app --purge')).out).toBe(
    'Removed snapshot snap1 of VM app.\n',
  );
});

it('--watch reports an error, and goes on until its output is closed', async () => {
  const { cli, manager, addVm } = await twoVms();
  const closed = new AbortController();
  let shown = '';
  let change: Promise<unknown> = Promise.resolve();
  const showVm = manager.showVm.bind(manager);
  manager.showVm = (name) => change.then(() => showVm(name));
  const { status } = await cli('vm show web --watch -o yaml', {
    closed: closed.signal,
    out(document: string) {
      if (shown === '') change = manager.removeVm('web');
      else closed.abort();
      shown += document;
    },
    err(document: string) {
      shown += document;
      change = addVm('web');
    },
  });
  expect(status).toBe(0);
  expect(parseAllDocuments(shown).map((one) => one.toJS())).toMatchObject([
    { name: 'web' },
    { error: { code: 'unknown-vm' } },
    { name: 'web' },
  ]);
});

describe('completion', () => {
  async function offered(
    run: (line: string) => ReturnType<Served['run']>,
    line: string,
  ): Promise<string> {
    const { out, err, status } = await run(`__complete -- ${line}`);
    expect({ err, status }).toEqual({ err: '', status: 0 });
    return out
      .replace(/^words\n|\t.*/g, '')
      .trim()
      .replaceAll('\n', ' ');
  }

  const offers = [
    ['v', 'vm'],
    ['_', ''],
    ['help cl', 'cluster'],
    ['-o json vm l', 'list logs'],
    ['vm del', 'delete'],
    ['vm start --o', '--on --output'],
    ['vm list -o ', 'table json yaml csv'],
    ['vm shutdown ', 'db web'],
    ['vm start db --on host-1 ', 'web'],
    ['vm start web --on ', 'host-1 host-2 host-3'],
    ['vm set web --after=db,', '--after=db,web'],
    ['vm metadata get a b w', 'web'],
    ['vm create ', ''],
    ['vm create a --disk from=', 'files'],
    ['host show h', 'host-1 host-2 host-3'],
    ['disk export w', 'web/disk0'],
    ['disk export web/disk0 ', 'files'],
    ['disk set-policy web/disk0 m', 'mirror mirror-3'],
    ['disk serve --socket nbd.sock d', 'db/disk0'],
    ['completion ', 'bash zsh fish'],
  ] as const;

  it('offers commands, options, values and names', async () => {
    const { cli } = await twoVms();
    for (const [line, expected] of offers) {
      expect([line, await offered(cli, line)]).toEqual([line, expected]);
    }
  });

  it('offers no names if the daemon is dead or frozen, or the context unreadable', async () => {
    const { cli, folder } = await twoVms();
    const frozen = createServer((client) => client.resume()).listen(join(folder, 'frozen.sock'));
    onTestFinished(() => void frozen.close());
    await once(frozen, 'listening');
    for (const where of ['--socket=%/dead.sock', '--socket=%/frozen.sock', '--context=%/none']) {
      expect(await offered(cli, `${where.replace('%', folder)} vm show `)).toBe('');
    }
  });

  it('knows every argument that names a VM', () => {
    const unknown = commandsOf(silentProgram()).filter((command) =>
      command.registeredArguments.some(
        (one) => /^names? or ids? of/.test(one.description) && argumentKind(command, one) === null,
      ),
    );
    expect(unknown.map(fullName)).toEqual([]);
  });

  // The script runs in bash. Its `holdfast` is a function that passes the call to this process.
  it.each([
    ['holdfast vm start ', ['holdfast', 'vm', 'start', ''], '', 'db web'],
    ['holdfast vm set --after=', ['holdfast', 'vm', 'set', '--after', '='], '', 'db web'],
    [
      'holdfast vm set --after=db,w',
      ['holdfast', 'vm', 'set', '--after', '=', 'db,w'],
      'db,w',
      'db,web',
    ],
  ])('works in bash after `%s`', async (line, words, current, expected) => {
    const { cli } = await twoVms();
    const script = `${(await cli('completion bash')).out}
      exec 3<&0 4>&2
      holdfast() { echo "$*" >&4; cat <&3; }
      COMP_LINE=$1 COMP_POINT=\${#1} COMP_WORDS=("\${@:3}") COMP_CWORD=$(($# - 3))
      _holdfast holdfast "$2"
      echo "\${COMPREPLY[*]}"`;
    const bash = spawn('bash', ['--norc', '-c', script, 'bash', line, current, ...words]);
    onTestFinished(() => void bash.kill());
    const [call] = await once(createInterface(bash.stderr), 'line');
    bash.stdin.end((await cli(call)).out);
    expect(await text(bash.stdout)).toBe(`${expected}\n`);
  });
});
