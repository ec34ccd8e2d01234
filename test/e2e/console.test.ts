// Console, logs, screenshot and VNC of real guests, through hosts that do not run them and across a failover.
//
// @coveredBy src/manager/vms/console/consoles.test.ts
// @coveredBy test/machine/cli/console.test.ts
// @coveredBy test/machine/qemu/consoles.test.ts
// @coveredBy test/e2e/web-ui.test.ts

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster, until } from './support/real-cluster.ts';

const program = fileURLToPath(new URL('../../bin/holdfast', import.meta.url));
let cluster: RealCluster;
let context: string;

beforeAll(async () => {
  cluster = new RealCluster();
  await cluster.start(3);
  context = join(cluster.folder, 'context');
  const sockets = ['host-1', 'host-2', 'host-3'].map((host) => cluster.socket(host));
  writeFileSync(context, JSON.stringify({ sockets }));
});
afterAll(async () => {
  await cluster.end();
});

const vm = (...args) => cluster.run('--socket', cluster.socket('host-2'), 'vm', ...args);
const create = (name, ...more) =>
  cluster.ask('host-2', 'vm', 'create', name, '--memory', '96MiB', '--disk', '64MiB', ...more);

/** The process names the cluster's folder, so it ends with the cluster. */
function background(command, args) {
  const child = spawn(command, args);
  const running = { child, text: '', exited: once(child, 'close').then(([status]) => status) };
  child.stdout.on('data', (bytes) => (running.text += bytes));
  child.stderr.on('data', (bytes) => (running.text += bytes));
  return running;
}

const inBackground = (...args) =>
  background(process.execPath, [program, '--context', context, 'vm', ...args]);

const shows = (running, pattern) =>
  until(`the output matches ${pattern}`, () => {
    if (pattern.test(running.text)) return true;
    if (running.child.exitCode !== null) throw new Error(`It has exited:\n${running.text}`);
    return false;
  });

/** Goes through the RFB handshake, and returns the connection with the name of the display. */
async function vncViewer(port) {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  const viewer = { socket, text: '' };
  socket.on('data', (bytes) => (viewer.text += bytes.toString('latin1')));
  const steps = [
    [12, 'RFB 003.008\n'],
    [14, '\u0001'], // no authentication
    [18, '\u0001'], // shared
  ];
  for (const [received, answer] of steps) {
    await until('the VNC server answers', () => viewer.text.length >= received);
    socket.write(answer);
  }
  await until('the VNC server names its display', () => viewer.text.endsWith(')'));
  return viewer;
}

it('shows a VM whose disk does not boot, and says why it shows nothing while it is off', async () => {
  await create('blank', '--boot', 'disk');
  for (const command of ['console', 'screenshot', 'vnc']) {
    expect(await vm(command, 'blank')).toMatchObject({
      status: 1,
      err: expect.stringContaining('VM blank is not running'),
    });
  }
  expect((await vm('logs', 'blank')).err).toContain('VM blank has no log');
  expect((await vm('logs', 'missing')).err).toContain('There is no VM missing');
  await cluster.ask('host-2', 'vm', 'start', 'blank', '--on', 'host-3');
  const file = join(cluster.folder, 'blank.png');
  await until('the firmware has set the text mode', async () =>
    (await cluster.ask('host-2', 'vm', 'screenshot', 'blank', file)).includes('720x400'),
  );
  expect(readFileSync(file, 'latin1')).toMatch(/^.PNG.*IEND.{4}$/s);
  await cluster.ask('host-2', 'vm', 'stop', 'blank', '--force');
});

it('stays connected when the host of the VM and of the commands dies', async () => {
  await create('web');
  await cluster.ask('host-2', 'vm', 'start', 'web', '--on', 'host-1');
  const logs = inBackground('logs', 'web', '--follow');
  const vnc = inBackground('vnc', 'web', '--port', '0');
  const cli = `'${process.execPath}' '${program}' --context '${context}' vm console web`;
  const session = `stty -g; ${cli}; echo status $?; stty -g`;
  const terminal = background('script', ['--quiet', '--command', session, '/dev/null']);
  await shows(terminal, /holdfast: wrote/);
  await shows(logs, /holdfast: wrote/);
  await shows(vnc, /:\d+\./);
  const port = Number(/:(\d+)\./.exec(vnc.text)[1]);
  const first = await vncViewer(port);
  const greeting = ['-c', `head -c 12 </dev/tcp/127.0.0.1/${port}`];
  const stranger = spawnSync('bash', greeting, { uid: 65_534, cwd: '/', encoding: 'utf8' });
  expect([stranger.status, stranger.stdout]).toEqual([0, '']);

  // The guest's terminal echoes input, and nothing else that it prints has these characters.
  const piped = background(process.execPath, [
    ...[program, '--socket', cluster.socket('host-2'), 'vm', 'console', 'web', '--linger', '0s'],
  ]);
  piped.child.stdin.end('~');
  expect(await piped.exited).toBe(0);
  await shows(terminal, /~/);

  await until('the VM is protected', async () => {
    const { protection } = await cluster.api('host-2').vm('web');
    return protection.status === 'protected';
  });
  cluster.cutPower('host-1');
  await until('the viewer is disconnected', () => first.socket.destroyed);
  const restarted = /Connected to VM web on host-[23].*holdfast: read .*holdfast: wrote/s;
  await shows(terminal, restarted);
  await shows(logs, restarted);
  terminal.child.stdin.write('%');
  await shows(logs, /%/);
  const second = await vncViewer(port);
  expect(second.text).toContain('QEMU (web)');

  terminal.child.stdin.write('\u001d');
  await terminal.exited;
  const lines = terminal.text.trim().split(/\r*\n/);
  expect(lines.slice(-2)).toEqual([expect.stringMatching(/status 0$/), lines[0]]);
  vnc.child.kill('SIGINT');
  expect(await vnc.exited).toBe(0);
  expect(logs.text.replaceAll('\n', '')).not.toMatch(/\p{Cc}/u);

  await cluster.ask('host-2', 'vm', 'stop', 'web', '--force');
  expect(await vm('logs', 'web', '-n', 'all')).toMatchObject({
    out: expect.stringContaining('%'),
    err: expect.stringContaining('host-1 could not be asked'),
  });
  await cluster.ask('host-2', 'vm', 'logs', 'web', '--qemu');
});
