// The device with the run directory hangs: what is written there neither ends nor fails. Another host may be able to run the
// VM, and gets it only when this one says that it does not.

import { closeSync, constants, existsSync, mkdirSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import koffi from 'koffi';
import { afterEach, expect, test } from 'vitest';
import { clock, launchOf } from '../../support/guests.ts';
import { driverOf, monitor, quick } from '../../support/stand-in.ts';
import { patiently } from '../patience.ts';
import { cleanUp, processesWith, tempFolder } from '../qemu/support.ts';

const mkfifo = koffi.load('libc.so.6').func('int mkfifo(const char *path, int mode)');
const launch = launchOf(null, { boot: 'disk' });

let letGo: () => void = () => {};
afterEach(async () => {
  letGo();
  await cleanUp();
});

/** Who opens a FIFO to write to it waits until somebody reads. */
function hang(runDir: string): void {
  const file = join(runDir, launch.vm, 'launch.json.new');
  mkdirSync(join(runDir, launch.vm), { recursive: true });
  let isOn = true;
  const keep = () => {
    if (!isOn) return;
    if (!existsSync(file)) mkfifo(file, 0o600); // what an earlier guest left is cleared away first
    setImmediate(keep);
  };
  keep();
  letGo = () => {
    letGo = () => {};
    isOn = false;
    const reader = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
    rmSync(file); // on a busy machine, the writer may not have reached it yet
    closeSync(reader);
  };
}

/** Quick only while the folder hangs: a busy machine may need all of the usual time for a start. */
let timers = clock;
const whileHanging = { ...clock, after: (...timer) => timers.after(...timer) };

test('a start there fails, also when it is tried again, until it answers', async () => {
  const runDir = tempFolder();
  const driver = await driverOf(monitor('reply({})'), { runDir, clock: whileHanging });
  timers = quick;
  hang(runDir);
  for (let attempt = 0; attempt < 2; attempt += 1) {
    await expect(driver.start(launch)).rejects.toThrow(
      /the device that holds .* is not responding/,
    );
  }
  expect(processesWith(`${runDir}/`)).toEqual([]);
  timers = clock;
  letGo();
  await expect
    .poll(() => driver.start(launch).then(({ state }) => state, String), patiently)
    .toBe('running');
});

test('a guest that is switched off there is off', async () => {
  const runDir = tempFolder();
  const driver = await driverOf(monitor('reply({})'), { runDir, clock: whileHanging });
  const guest = await driver.start(launch);
  timers = quick;
  hang(runDir);
  await guest.powerOff();
  await guest.kill();
  expect(guest.state).toBe('exited');
  expect(processesWith(`${runDir}/`)).toEqual([]);
});
