// The driver with real QEMU guests: the project's own guest image, on disks that somebody else's NBD
// server holds. What every driver must do is in test/support/guest-conformance.ts.

import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Guest, GuestDriver, GuestLaunch } from '../../../src/ports/guests.ts';
import { bootProblem } from '../../../src/qemu/accelerator.ts';
import type { Accelerator } from '../../../src/qemu/devices/cpu.ts';
import { createQemuDriver, type QemuDriverOptions } from '../../../src/qemu/driver.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { inLongRun } from '../../support/effort.ts';
import { guestConformance, patience } from '../../support/guest-conformance.ts';
import {
  bootImages,
  clock,
  disk,
  events,
  exitOf,
  expectNothingLeft,
  guestPid,
  kernel,
  launchOf,
  log,
  logged,
  needGuestImage,
  typed,
  untilItCounts,
} from '../../support/guests.ts';
import { qemuDriver } from './hardware-support.ts';
import { compileGuard, tempFolder, until } from './support.ts';

const guardPath = compileGuard();
beforeAll(needGuestImage);

function driverIn(runDir: string, other: Partial<QemuDriverOptions> = {}): Promise<GuestDriver> {
  return qemuDriver({ runDir, ...other });
}

// QEMU's own part in these is also in migration.test.ts, crash-dump.test.ts, layers/ and capture/.
guestConformance(driverIn, (declare) =>
  inLongRun('test/machine/process-guest/driver.test.ts', declare),
);

/** A stand-in for QEMU that runs the statements `answered` after each answer, and `signalled` on SIGTERM. */
function scriptedQemu(answered: string, signalled = ''): Partial<QemuDriverOptions> {
  const path = join(tempFolder(), 'qemu.cjs');
  const program = `#!${process.execPath}
    const socket = /path=([^,]*qmp[^,]*),/.exec(process.argv.join('\\n'))[1];
    let isSilent = false;
    const say = (to, what) => isSilent || to.write(JSON.stringify(what) + '\\n');
    process.on('SIGTERM', () => { ${signalled} });
    require('node:net').createServer((client) => {
      client.on('error', () => {});
      say(client, { QMP: { version: {}, capabilities: [] } });
      require('node:readline').createInterface({ input: client }).on('error', () => {}).on('line', (asked) => {
        say(client, { return: {}, id: JSON.parse(asked).id });
        ${answered}
      });
    }).listen(socket);
  `;
  writeFileSync(path, program, { mode: 0o755 });
  return { qemuPath: path, jail: { isEnabled: false } };
}

const signalLine = 'qemu-system-x86_64: terminating on signal 15 from pid 1 (systemd)';

const signalIsLogged = (runDir: string): boolean =>
  readFileSync(runFiles(runDir, launchOf(null).vm).guestLog, 'utf8').includes('on signal 15');

/** Starts a guest, and sends it SIGTERM while no daemon is connected. Resolves with the next daemon's guest. */
async function signalledUnheard(runDir: string, other: Partial<QemuDriverOptions> = {}) {
  const guest = await (await driverIn(runDir, other)).start(launchOf(null));
  const pid = guestPid(runDir);
  await guest.detach();
  process.kill(pid, 'SIGTERM');
  const [found] = await (await driverIn(runDir, other)).recover();
  return found as Guest;
}

describe('QEMU', { timeout: patience }, () => {
  test('that somebody ends with SIGTERM did not switch itself off', async () => {
    const runDir = tempFolder();
    const driver = await driverIn(runDir);
    const guest = await driver.start(launchOf(null));
    process.kill(guestPid(runDir), 'SIGTERM');
    // The monitor's first queries are under way, so it may lose the connection before QEMU's event.
    expect(await exitOf(guest)).toMatchObject({
      clean: false,
      detail: expect.stringMatching(/host-signal|terminating on signal 15/),
    });
    await guest.kill();
    // The same without QMP's word, because no daemon listened: from the log alone.
    const unheard = await driver.start(launchOf(null));
    const pid = guestPid(runDir);
    await unheard.detach();
    process.kill(pid, 'SIGTERM');
    await until(() => signalIsLogged(runDir));
    // QEMU 7.2 may hang now, and then the next daemon ends it.
    const [ended] = await (await driverIn(runDir)).recover();
    expect(await exitOf(ended as Guest)).toMatchObject({
      clean: false,
      detail: expect.stringMatching(/host-signal|terminating on signal 15/),
    });
    await ended?.kill();
  });

  inLongRun('test/machine/qemu/driver.test.ts', () => {
    test('that somebody ends with SIGTERM while it works is told in the same way', async () => {
      const runDir = tempFolder();
      const driver = await driverIn(runDir);
      const { socket } = await disk(tempFolder());
      const guest = await driver.start(launchOf(socket));
      const seen = events(guest);
      await untilItCounts(seen);
      process.kill(guestPid(runDir), 'SIGTERM');
      expect(await until(() => typed(seen, 'exited'))).toMatchObject({
        clean: false,
        detail: expect.stringContaining('host-signal'),
      });
      await guest.kill();
    });
  });

  test('whose QEMU hangs while it ends is ended, and was switched off all the same', async () => {
    const runDir = tempFolder();
    // QEMU 7.2 does this if a command is under way while it ends: it says so, and stays.
    const says = "say(client, { event: 'SHUTDOWN', data: { reason: 'guest-shutdown' } });";
    const driver = await driverIn(runDir, scriptedQemu(says));
    const guest = await driver.start(launchOf(null));
    expect(await exitOf(guest)).toMatchObject({ clean: true });
    await guest.kill();
    await expectNothingLeft(runDir);
  });

  test('that hangs after a signal of which no daemon has heard is ended, and no other silent one', async () => {
    const [hangsIn, silentIn] = [tempFolder(), tempFolder()];
    // The log of the silent QEMU has the line of an earlier start.
    const { dir, guestLog } = runFiles(silentIn, launchOf(null).vm);
    mkdirSync(dir);
    writeFileSync(guestLog, `${signalLine}\n`);
    const silent = await signalledUnheard(silentIn, scriptedQemu('', 'isSilent = true;'));
    const hangs = scriptedQemu('', `isSilent = true; console.error('${signalLine}');`);
    const hung = await signalledUnheard(hangsIn, hangs);
    expect(await exitOf(hung)).toMatchObject({
      clean: false,
      evidence: 'its QEMU hangs during shutdown',
    });
    expect(silent.state).toBe('running');
    await Promise.all([hung.kill(), silent.kill()]);
    await expectNothingLeft(hangsIn);
  });

  test('is started, and listens, while its disk answers no read', async () => {
    const runDir = tempFolder();
    const driver = await driverIn(runDir);
    const { socket } = await disk(tempFolder(), 'delay', 'rdelay=3600');
    const guest = await driver.start(launchOf(socket));
    await guest.pause();
    expect(guest.state).toBe('paused');
    await guest.kill();
    await expectNothingLeft(runDir);
  });

  test('is not started with what is no disk, which is told and left as it is', async () => {
    const runDir = tempFolder();
    const driver = await driverIn(runDir);
    const folder = tempFolder();
    const start = (name: string, format: 'raw' | 'qcow2') => {
      const path = join(folder, name);
      return driver.start(launchOf(null, { disks: [{ name: 'disk0', path, format }] }));
    };
    const refused = (why: string) => ({
      code: 'path-unusable',
      message: expect.stringMatching(
        new RegExp(`^VM vm-1: its disk0, ${folder}/\\S+, cannot be used on host-1: ${why}`),
      ),
    });
    await expect(start('none', 'raw')).rejects.toMatchObject(refused('No such file or directory$'));
    expect(await driver.pathProblem(join(folder, 'none'))).toBe('No such file or directory');
    expect(existsSync(join(folder, 'none'))).toBe(false);
    mkdirSync(join(folder, 'folder'));
    await expect(start('folder', 'raw')).rejects.toMatchObject(refused('it is a directory'));
    writeFileSync(join(folder, 'text'), 'x'.repeat(4096));
    await expect(start('text', 'qcow2')).rejects.toMatchObject(
      refused('Image is not in qcow2 format'),
    );
    expect(await driver.pathProblem(join(folder, 'text'))).toBeNull();
    expect(await driver.pathHead(join(folder, 'text'))).toEqual(Buffer.from('x'.repeat(512)));
    expect(await driver.pathHead(join(folder, 'none'))).toBeNull();
    renameSync(join(folder, 'text'), join(folder, 'renamed'));
    expect(await driver.pathIdentity(join(folder, 'text'))).toBeNull();
    expect(await driver.pathProblem(join(folder, 'text'))).toBe('No such file or directory');
    expect(await driver.bootProblem('constructor')).toContain('no boot image');
    expect(driver.capabilities().bootImages).toContain('missing');
    await expectNothingLeft(runDir);
  });

  const cases: [string, GuestLaunch, Partial<QemuDriverOptions>, string, RegExp][] = [
    ['no QEMU', launchOf(null), { qemuPath: '/nonexistent/qemu' }, 'guest-failed', /No such file/],
    ['no image file', launchOf(null, { boot: 'missing' }), {}, 'guest-failed', /vmlinuz/],
    [
      'too much memory for the machine',
      launchOf(null, { memoryBytes: 2 ** 47 }),
      { capacity: { memoryBytes: 2 ** 48 } },
      'no-capacity',
      /memory/,
    ],
  ];
  test.each(cases)('leaves nothing of a start with %s', async (_, launch, other, code, message) => {
    const runDir = tempFolder();
    const driver = await driverIn(runDir, other);
    const error = await driver.start(launch).catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code, message: expect.stringMatching(message) });
    await expectNothingLeft(runDir);
  });
});

describe('the accelerator', { timeout: patience }, () => {
  const qemu = 'qemu-system-x86_64';

  test('the firmware and the kernel boot under emulation, so the probe can tell', async () => {
    expect(await bootProblem('tcg', { qemu, kernel: null, clock })).toBeNull();
    expect(await bootProblem('tcg', { qemu, kernel: kernel, clock })).toBeNull();
    expect(await bootProblem('tcg', { qemu: '/nonexistent/qemu', kernel: null, clock })).toMatch(
      /not found/,
    );
    expect(await bootProblem('tcg', { qemu, kernel: guardPath, clock })).not.toBeNull();
  });

  test('what the probe chose is said, and works', async () => {
    logged.length = 0;
    const runDir = tempFolder();
    const driver = await createQemuDriver({
      host: 'host-1',
      runDir,
      guardPath,
      clock,
      log,
      bootImages,
    });
    expect(
      await bootProblem(driver.accelerator as Accelerator, { qemu, kernel: null, clock }),
    ).toBeNull();
    expect(logged.join()).toContain(`guests run with ${driver.accelerator}`);
    expect(driver.capacity().cpus).toBeGreaterThan(0);
    expect(driver.capacity().memoryBytes).toBeGreaterThan(0);
  });
});
