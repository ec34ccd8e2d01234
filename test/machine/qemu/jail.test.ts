// Jailed guests: what their process can reach, and that disks and boot images work whoever owns them. A shell script
// takes QEMU's place where the view from inside is needed.

import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import { createGuestConsoles } from '../../../src/qemu/console/consoles.ts';
import { jailProblem } from '../../../src/qemu/jail/jailer.ts';
import { defaultFirstUid } from '../../../src/qemu/jail/uids.ts';
import { vmsWithProcesses } from '../../../src/qemu/processes.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import {
  clock,
  expectNothingLeft,
  guestPid,
  kernel,
  launchOf,
  log,
  logged,
} from '../../support/guests.ts';
import { bootCode, qemuDriver } from './hardware-support.ts';
import { bootMs, compileGuard, RawClient, run, stateOf, tempFolder, until } from './support.ts';

const guardPath = compileGuard();

const isRoot = process.getuid() === 0;
const { vm } = launchOf(null);
const statusOf = (pid) => readFileSync(`/proc/${pid}/status`, 'latin1');

async function host(other = {}) {
  const runDir = tempFolder();
  const driver = await qemuDriver({ runDir, bootImages: {}, ...other });
  const start = (path, format = 'qcow2') =>
    driver.start(launchOf(null, { boot: 'disk', disks: [{ name: 'disk0', path, format }] }));
  return { driver, runDir, start, files: runFiles(runDir, vm) };
}

/** Runs the script in a jail. The guard has a raised priority, as it has under a daemon. */
async function jailed(script, { withinMs = patience, options = [] } = {}) {
  const home = tempFolder();
  mkdirSync(join(home, 'jail'));
  const [socket, logFile] = [join(home, 'guard.sock'), join(home, 'guest.log')];
  const guard = run('nice', [
    ...['-n', `${-1 - getPriority()}`, guardPath, '--socket', socket, '--log', logFile],
    ...['--vm', 'vm1', '--name', 'one', '--epoch', '1', '--deadline-ms', `${bootMs() + withinMs}`],
    ...['--jail', `${defaultFirstUid}`, '--home', home, '--device', '/dev/null', ...options],
    ...['/usr', '/bin', '/lib', '/lib64'].flatMap((path) => ['--share', path]),
    ...['--', '/bin/bash', '-c', `${script}\necho done; exec sleep 600`, home],
  ]);
  let said = '';
  guard.stdout.on('data', (bytes) => (said += bytes));
  const pid = Number((await until(() => /^ready (\d+)\n/.exec(said)))[1]);
  const output = () =>
    until(() => /^(.*)done\n/s.exec(readFileSync(logFile, 'utf8'))).then(([, text]) => text);
  return { home, socket, pid, guard: guard.pid, output };
}

const bootDisk = (path: string) => writeFileSync(path, bootCode('D'));
const qcow2 = (path, ...options) =>
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...options, path, '1M']);
const overlay = (path, backing, format) => qcow2(path, '-u', '-b', backing, '-F', format);

describe.runIf(isRoot)('a jailed process', { timeout: patience }, () => {
  test('has a user of its own, no privileges, and nothing of its neighbour or its guard', async () => {
    const other = await jailed('touch "$0/disk"');
    await other.output();
    const readable = join(tempFolder(), 'readable');
    writeFileSync(readable, '', { mode: 0o666 });
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const checks = {
      'write its directory': 'touch "$0/own"',
      'see its guard socket': 'test -e "$0/guard.sock"',
      'see its neighbour': `test -e ${other.home}`,
      'see a file that is open to all': `test -e ${readable}`,
      'signal its guard': 'kill -0 $PPID',
      'signal its neighbour': `kill -0 ${other.pid}`,
      'see the process of its guard': 'test -e /proc/$PPID',
      'connect to a port': `(: <>/dev/tcp/127.0.0.1/${server.address().port})`,
    };
    const lines = Object.entries(checks).map(
      ([what, check]) => `${check} 2>/dev/null && echo ${what}`,
    );
    const own = await jailed(lines.join('\n'));
    expect(await own.output()).toBe('write its directory\n');
    expect(existsSync(join(own.home, 'jail', 'own'))).toBe(true);
    const status = statusOf(own.pid);
    expect(status).toMatch(new RegExp(`^Uid:(\\t${defaultFirstUid + own.pid}){4}$`, 'm'));
    expect(status).toMatch(/^Groups:\s*$.*^CapPrm:\t0+$.*^NoNewPrivs:\t1$/ms);
    expect(getPriority(own.pid)).toBe(0);
  });

  test('is paused at its deadline, and dies with its guard, as does the linker', async () => {
    const { pid, guard, socket, output } = await jailed('', { withinMs: 1000 });
    const client = new RawClient(socket);
    await until(() => stateOf(pid) === 'T');
    await client.ask(`resume ${bootMs() + patience}`);
    await output();
    const children = readFileSync(`/proc/${guard}/task/${guard}/children`, 'latin1').match(/\d+/g);
    expect(children).toHaveLength(2);
    await client.ask('pause');
    process.kill(guard, 'SIGKILL');
    await until(() => children.every((child) => stateOf(Number(child)) === null));
  });

  test('cannot have a link exported in the place of a socket', async () => {
    const options = ['--export', 'qmp.sock'];
    const { home, socket, output } = await jailed('ln -s ../guard.sock "$0/qmp.sock"', { options });
    await output();
    expect(await new RawClient(socket).ask('kill')).toMatch(/state=exited/);
    expect(existsSync(join(home, 'qmp.sock'))).toBe(false);
  });
});

describe.runIf(isRoot)('a jailed QEMU', { timeout: patience }, () => {
  test("boots from another user's private backing chain on a block device, and shows its screen", async () => {
    const folder = tempFolder();
    const [raw, middle, top] = ['base.raw', 'middle.qcow2', 'top.qcow2'].map((name) =>
      join(folder, name),
    );
    bootDisk(raw);
    const device = execFileSync('losetup', ['--find', '--show', raw], { encoding: 'utf8' }).trim();
    onTestFinished(() => void spawnSync('losetup', ['--detach', device]));
    overlay(middle, device, 'raw');
    overlay(top, 'middle.qcow2', 'qcow2');
    for (const path of [middle, top]) {
      chownSync(path, 4711, 4711);
      chmodSync(path, 0o600);
    }
    const { start, runDir, files } = await host();
    const guest = await start(top);
    await until(() => readFileSync(files.serialLog, 'latin1') === 'D');
    const pid = guestPid(runDir);
    expect(statusOf(pid)).toContain(`Uid:\t${defaultFirstUid + pid}\t`);
    expect([...(await vmsWithProcesses(runDir))]).toEqual([vm]);
    const screen = await createGuestConsoles({ runDir, clock, log }).openScreenshot(vm);
    expect(Buffer.from(await screen.read(8)).toString('latin1', 1, 4)).toBe('PNG');
    screen.close();
    await guest.kill();
    for (const path of [middle, top])
      expect(statSync(path)).toMatchObject({ uid: 4711, mode: 0o100600 });
    expect(existsSync(files.jail)).toBe(false);
  });

  test('gets a private kernel, a block device and an external data file', async () => {
    const folder = tempFolder();
    const [copy, raw, image] = ['vmlinuz', 'disk.raw', 'disk.qcow2'].map((name) =>
      join(folder, name),
    );
    copyFileSync(kernel, copy);
    chmodSync(copy, 0o600);
    bootDisk(raw);
    const device = execFileSync('losetup', ['--find', '--show', raw], { encoding: 'utf8' }).trim();
    onTestFinished(() => void spawnSync('losetup', ['--detach', device]));
    qcow2(image, '-o', `data_file=${join(folder, 'data')}`);
    const { driver } = await host({ bootImages: { own: { kernel: copy } } });
    const disks = [
      { name: 'disk0', path: device, format: 'raw' },
      { name: 'disk1', path: image, format: 'qcow2' },
    ];
    const guest = await driver.start(launchOf(null, { vm: vmId('a'), boot: 'own', disks }));
    expect(guest.state).toBe('running');
    await guest.kill();
  });

  test('is not started with an image that names a file which it must not have', async () => {
    const [folder, secrets] = [tempFolder(), tempFolder()];
    const [image, key] = [join(folder, 'disk.qcow2'), join(secrets, 'host.key')];
    writeFileSync(key, '');
    symlinkSync(key, join(folder, 'link'));
    const { start, runDir } = await host({ jail: { privatePaths: [secrets] } });
    const refused = (why) =>
      expect(start(image)).rejects.toMatchObject({
        code: 'path-unusable',
        message: expect.stringContaining(why),
      });
    overlay(image, 'link', 'raw');
    await refused(`backing file link: guests get no access to ${secrets}`);
    overlay(image, 'nbd:unix:socket', 'raw');
    await refused('is not a plain path');
    for (const format of ['vmdk', 'qed', 'qcow']) {
      const [base, middle] = ['base', 'middle'].map((name) => join(folder, `${name}.${format}`));
      execFileSync('qemu-img', ['create', '-f', format, base, '1M']);
      execFileSync('qemu-img', ['create', '-f', format, '-b', base, '-F', format, middle]);
      overlay(image, middle, format);
      await refused(`is a ${format} image with a backing file`);
    }
    overlay(image, 'missing', 'raw');
    await refused('backing file missing: No such file or directory');
    qcow2(image, '-o', `data_file=${join(tempFolder(), 'data')}`);
    await refused("it must be a file in the image's directory");
    await expectNothingLeft(runDir);
  });
});

describe('a host that does not jail its guests', { timeout: patience }, () => {
  test('says so, and runs them as its own user', async () => {
    const { driver, runDir } = await host({ jail: { isEnabled: false } });
    await driver.start(launchOf(null, { boot: 'disk' }));
    expect(statusOf(guestPid(runDir))).toContain(`Uid:\t${process.getuid()}\t`);
    expect(logged.join()).toContain("run as the daemon's user: hypervisor.jail is off");
  });

  test.runIf(isRoot).each([
    ['unshare --map-root-user', /^the daemon cannot /],
    ['setpriv --bounding-set -sys_admin', /cannot create a mount namespace/],
    ['setpriv --bounding-set -kill', /cannot control the processes/],
  ])('finds out that it cannot under %s', async (prefix, why) => {
    const limited = join(tempFolder(), 'guard');
    writeFileSync(limited, `#!/bin/sh\nexec ${prefix} ${guardPath} "$@"\n`, { mode: 0o755 });
    expect(await jailProblem(limited, {})).toMatch(why);
  });
});
