// The driver for labs, with real processes: it does what the one for QEMU does.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, test } from 'vitest';
import { createProcessDriver } from '../../../src/process-guest/driver.ts';
import type { GuestDriverOptions } from '../../../src/qemu/driver.ts';
import { guestConformance, type OpenDriver } from '../../support/guest-conformance.ts';
import {
  bootImages,
  clock,
  countingGuest,
  events,
  farMs,
  guardPid,
  guestPid,
  launchOf,
  lines,
  log,
  needGuestImage,
  numbers,
  typed,
} from '../../support/guests.ts';
import { compileGuard, compileProcessGuest, stateOf, tempFolder, until } from '../qemu/support.ts';

const programs = { guardPath: compileGuard(), guestPath: compileProcessGuest() };

beforeAll(needGuestImage);

const open: OpenDriver = (runDir: string, other: Partial<GuestDriverOptions> = {}) =>
  createProcessDriver({ host: 'host-1', runDir, clock, log, bootImages, ...programs, ...other });

guestConformance(open);

test('one that was ended counts as ended, whatever becomes of its files', async () => {
  const { runDir, guest } = await countingGuest(open);
  const pid = guestPid(runDir);
  const [folder] = readdirSync(runDir);
  mkdirSync(join(runDir, folder as string, 'launch.json.new')); // can not be removed as a file
  await guest.kill();
  expect(stateOf(pid)).toBe(null);
  await guest.kill();
});

test('SIGUSR1 makes a process-guest hang: it says nothing any more, and goes on to be there', async () => {
  const { runDir, guest, seen } = await countingGuest(open);
  const pid = guestPid(runDir);
  process.kill(pid, 'SIGUSR1');
  // What was under way comes out; then ten of its intervals pass without a word.
  await sleep(1000);
  const before = numbers(seen).length;
  await sleep(2000);
  expect(numbers(seen)).toHaveLength(before);
  await until(() => stateOf(pid) === 'S');
  expect(guest.state).toBe('running');
  // Its button does nothing, but that it is there can be asked.
  await guest.powerDown();
  expect(lines(seen)).not.toContain('off');
  await guest.kill();
});

test('one that a guard stopped late, when nobody waited for it any more, can be resumed', async () => {
  const runDir = tempFolder();
  const guest = await (await open(runDir)).start(launchOf(null));
  const seen = events(guest);
  const pid = guestPid(runDir);
  const guard = guardPid(runDir);
  process.kill(guard, 'SIGSTOP');
  await expect(guest.pause()).rejects.toMatchObject({ code: 'timeout' });
  process.kill(guard, 'SIGCONT');
  await until(() => typed(seen, 'paused'));
  await guest.resume(clock.now() + farMs);
  await until(() => stateOf(pid) === 'S');
  await guest.kill();
});

const others: readonly (readonly [string, (disk: Buffer) => void])[] = [
  ['Btrfs, which leaves the first 64 KiB alone', (disk) => disk.write('_BHRfS_M', 64 * 1024 + 64)],
  [
    'partitions, where it has counted before',
    (disk) => disk.fill(0, 0, 510).write('Uª', 510, 'latin1'),
  ],
  ['a RAID, where it has counted before', (disk) => disk.fill(0, 4096, 8192).write('md', 4096)],
];

test.each(others)('the built-in guest does not write to a disk with %s', async (_what, use) => {
  const image = join(tempFolder(), 'image');
  writeFileSync(image, Buffer.alloc(1024 * 1024));
  const path = { name: 'disk0', path: image, format: 'raw' } as const;
  const start = async () => {
    const guest = await (await open(tempFolder())).start(launchOf(null, { disks: [path] }));
    return { guest, seen: events(guest) };
  };
  const first = await start();
  await until(() => numbers(first.seen).length > 2);
  await first.guest.kill();
  const content = readFileSync(image);
  if (content.subarray(0, 8192).equals(Buffer.alloc(8192))) throw new Error('it has not counted');
  use(content);
  writeFileSync(image, content);
  const second = await start();
  await until(() => lines(second.seen).some((line) => line.includes('data of others')));
  await sleep(500);
  await second.guest.kill();
  expect(readFileSync(image).equals(content)).toBe(true);
});

test('offers no hardware, and refuses the devices and the reset that it lacks', async () => {
  const driver = await open(tempFolder());
  expect(driver.capabilities()).toMatchObject({ bridges: [], machineTypes: [], cpuModels: [] });
  const nics = [{ name: 'nic0', mac: '52:54:00:00:00:01', model: 'virtio', user: true }];
  const start = (other) => driver.start(launchOf(null, other));
  await expect(start({ nics })).rejects.toThrow('has no network cards');
  await expect(start({ cdrom: { disk: 'cdrom' } })).rejects.toThrow('has no CD-ROM drive');
  await expect(start({ cloudInit: {} })).rejects.toThrow('has no cloud-init');
  const guest = await driver.start(launchOf(null));
  await expect(guest.reset()).rejects.toThrow('has no reset button');
});
