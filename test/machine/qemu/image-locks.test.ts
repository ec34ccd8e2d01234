// QEMU's locks on local files. test/suites/shared-disks/ has those on NFS.

import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { makeAioRoom, mountFences } from '../../../src/qemu/path-lock.ts';
import { patience } from '../../support/guest-conformance.ts';
import { migrate, twoHosts } from '../../support/guest-migration.ts';
import {
  clock,
  exitOf,
  farMs,
  guardPid,
  guestPid,
  launchOf,
  needGuestImage,
} from '../../support/guests.ts';
import { askQemu, qemuDriver, qemuHost } from './hardware-support.ts';
import { isLocked, processesWith, run, stateOf, tempFolder, until } from './support.ts';

beforeAll(needGuestImage);

function image(name = 'disk0', format: 'raw' | 'qcow2' = 'qcow2') {
  const path = join(tempFolder(), 'image');
  execFileSync('qemu-img', ['create', '-f', format, path, '16M']);
  return { name, path, format };
}
type Image = ReturnType<typeof image>;

/** Only the firmware runs. */
const launchWith = (disk: Image, other = {}) =>
  launchOf(null, { boot: 'disk', disks: [disk], ...other });

const othersCanWrite = ({ path, format }: Image): boolean =>
  spawnSync('qemu-io', ['-f', format, '-c', 'flush', path]).status === 0;

async function otherWriter(disk: Image, driver) {
  const writer = run('qemu-io', ['-f', disk.format, '-c', 'sleep 3600000', disk.path]);
  await until(async () => (await driver.pathLock(disk.path)).isHeld);
  return writer;
}

const holderOf = (guard: number): number | undefined =>
  processesWith('holdfast-holder').find((pid) =>
    readFileSync(`/proc/${pid}/status`, 'utf8').includes(`PPid:\t${guard}\n`),
  );

describe("QEMU's lock on an image", { timeout: patience }, () => {
  test.for([
    ['qcow2', true],
    ['raw', false],
  ] as const)('is held while the guest runs: %s, jailed: %s', async ([format, isEnabled]) => {
    const driver = await qemuDriver({ runDir: tempFolder(), jail: { isEnabled } });
    const disk = image('disk0', format);
    expect(await driver.pathLock(disk.path)).toEqual({ fences: false, isHeld: false });
    const guest = await driver.start(launchWith(disk));
    expect(guest.fencedDisks).toEqual([]);
    expect(othersCanWrite(disk)).toBe(false);
    expect(await driver.pathLock(disk.path)).toEqual({ fences: false, isHeld: true });

    await guest.pause();
    await until(async () => !(await driver.pathLock(disk.path)).isHeld);
    await guest.resume(clock.now() + farMs);
    await until(() => guest.diskIo());
    expect(othersCanWrite(disk)).toBe(false);
    await guest.kill();
    expect(othersCanWrite(disk)).toBe(true);
  });

  test('is released at the deadline without a daemon, and a guest that has lost it is killed', async () => {
    const { driver, runDir } = await qemuHost();
    const disk = image();
    const before = await driver.start(launchWith(disk));
    await before.resume(clock.now() + 1000);
    await before.detach();
    await until(async () => !(await driver.pathLock(disk.path)).isHeld);
    await otherWriter(disk, driver);

    const [guest] = await (await qemuDriver({ runDir })).recover();
    const exit = exitOf(guest);
    await guest.resume(clock.now() + farMs).catch(() => undefined);
    expect(await exit).toMatchObject({
      clean: false,
      detail: expect.stringContaining('could not lock a disk again'),
    });
    await guest.kill();
  });

  test('of another process refuses a start and a hot-plug, but no lockless guest', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    const [disk, added] = [image(), image('disk1')];
    const writer = await otherWriter(added, one.driver);
    await otherWriter(disk, one.driver);
    const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: ['disk0'], nics: [] });
    await expect(one.driver.start(launchWith(disk))).rejects.toMatchObject({
      code: 'path-unusable',
      details: { kind: 'disk-locked' },
    });

    const guest = await one.driver.start(launchWith(disk, { hardware, locklessDisks: ['disk0'] }));
    await expect(guest.hotplug.plug(added, null)).rejects.toThrow(/another process has it locked/);
    writer.kill();
    await until(() => othersCanWrite(added));
    await guest.hotplug.plug(added, null);
    expect(othersCanWrite(added)).toBe(false);

    // The target goes without the lock that its source goes without, and takes the other one over.
    const there = await migrate(guest, one, two, launchOf(null, { disks: [disk, added] }));
    expect(othersCanWrite(added)).toBe(false);
    await there.guest.pause();
    await until(() => othersCanWrite(added));
    await there.guest.kill();
  });

  test('is not taken by the target of a migration if the disk is unfenced', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    const disk = { ...image(), unfenced: true };
    const guest = await one.driver.start(launchWith(disk, { locklessDisks: ['disk0'] }));
    const there = await migrate(guest, one, two, launchOf(null, { disks: [disk] }));
    expect(othersCanWrite(disk)).toBe(true);
    await there.guest.kill();
  });

  test('moves to the target of a block copy', async () => {
    const { driver } = await qemuHost();
    const [disk, target] = [image(), image('disk0', 'raw')];
    const guest = await driver.start(launchWith(disk));
    await guest.blockCopy.start('disk0', '1', { path: target.path });
    await until(async () => (await guest.blockCopy.progress()).isReady);
    await guest.blockCopy.hold();
    await guest.blockCopy.settle('target');
    expect([disk, target].map(othersCanWrite)).toEqual([true, false]);
    await guest.pause();
    await until(() => othersCanWrite(target));
    await guest.kill();
  });

  test('outlives the guest and its guard in the holder, which is replaced if it dies', async () => {
    const { driver, runDir, files } = await qemuHost();
    const disk = image();
    const guest = await driver.start(launchWith(disk));
    const [pid, guard] = [guestPid(runDir), guardPid(runDir)];
    const first = holderOf(guard);
    process.kill(first, 'SIGKILL');
    await until(() => stateOf(first) === null);
    await until(() => guest.holdImages());
    expect(await askQemu(files, 'query-status')).toMatchObject({ status: 'running' });

    // A stopped holder stands for one that waits for its storage.
    const holder = holderOf(guard);
    process.kill(holder, 'SIGSTOP');
    try {
      process.kill(guard, 'SIGKILL');
      await until(() => stateOf(pid) === null);
      expect([othersCanWrite(disk), isLocked(files.guestLog)]).toEqual([false, true]);
      expect(guest.state).not.toBe('exited');
    } finally {
      process.kill(holder, 'SIGCONT');
    }
    await exitOf(guest);
    expect(othersCanWrite(disk)).toBe(true);
    await guest.kill();
    expect(guest.isDrained).toBe(false); // only the guard would know
  });

  test.for(['kill', 'powerOff', 'crash', 'crash with the holder'])(
    'tells whether the holder has waited for the requests: %s',
    async (end) => {
      const { driver, runDir } = await qemuHost();
      const disk = image();
      const guest = await driver.start(launchWith(disk));
      const [pid, guard] = [guestPid(runDir), guardPid(runDir)];
      if (end.startsWith('crash')) {
        const exit = exitOf(guest);
        process.kill(guard, 'SIGSTOP'); // or it would replace the holder
        if (end !== 'crash') process.kill(holderOf(guard), 'SIGKILL');
        process.kill(pid, 'SIGKILL');
        await until(() => stateOf(pid) === null);
        process.kill(guard, 'SIGCONT');
        await exit;
      } else await guest[end]();
      expect(guest.isDrained).toBe(end !== 'crash with the holder');
      expect(await driver.isPathDrained(disk.path)).toBe(true);
      await guest.kill();
    },
  );
});

test.for([
  ['nfs4', 'vers=4.2,hard,local_lock=none', 'not configured', 'N', true],
  ['nfs4', 'vers=4.1,soft,local_lock=none', 'LAYOUT_NFSV4_1_FILES', 'N', true],
  ['nfs4', 'vers=4.2,hard,local_lock=none', 'not configured', 'Y', false],
  ['nfs4', 'vers=4.2,hard,local_lock=none', 'LAYOUT_FLEX_FILES', 'N', false],
  ['nfs4', 'vers=4.2,hard,local_lock=posix', 'not configured', 'N', false],
  ['nfs', 'vers=3,hard,local_lock=none', 'not configured', 'N', false],
] as const)('%s with %s, pNFS %s and recovery %s fences: %s', (row) => {
  const [type, options, layout, recovery, fences] = row;
  const facts = {
    mountinfo: `312 1 0:40 / /other rw - nfs4 nas:/a rw,local_lock=none
31 1 0:41 / /mnt/my\\040nas rw shared:5 - ${type} nas:/b rw,${options},addr=192.0.2.9\n`,
    mountstats: `device nas:/a mounted on /other with fstype nfs4 statvers=1.1
\tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=LAYOUT_SCSI,lease_time=90
device nas:/b mounted on /mnt/my\\040nas with fstype ${type} statvers=1.1
\tnfsv4:\tbm0=0xfdffbfff,sessions,pnfs=${layout},lease_time=90\n`,
    recoverLostLocks: `${recovery}\n`,
  };
  expect(mountFences('31', facts)).toBe(fences);
  expect(mountFences('3', facts)).toBe(false);
});

test.for([
  [65_536, 6144 + 2 ** 21],
  [2 ** 24, 2 ** 24],
])('a limit of %i events of Linux AIO becomes %i', async ([before, after]) => {
  const folder = tempFolder();
  writeFileSync(join(folder, 'aio-nr'), '6144\n');
  writeFileSync(join(folder, 'aio-max-nr'), `${before}\n`);
  await makeAioRoom(folder);
  expect(Number(readFileSync(join(folder, 'aio-max-nr'), 'utf8'))).toBe(after);
});
