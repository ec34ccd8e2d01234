// The file system with the run directory is full: by default it is the one that the guests' thin disks fill.

import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, truncateSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { refillReservedSpace } from '../../../src/qemu/reserved-space.ts';
import { canMount } from '../../support/can-mount.ts';
import { launchOf } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { cleanUp, tempFolder } from '../qemu/support.ts';

const launch = launchOf(null, { boot: 'disk' });
const mounted: string[] = [];
afterEach(async () => {
  await cleanUp();
  for (const place of mounted.splice(0)) execFileSync('umount', ['-l', place]);
});

function mountImage(): string {
  const folder = tempFolder();
  const [image, place] = [join(folder, 'image'), join(folder, 'd')] as const;
  writeFileSync(image, '');
  truncateSync(image, 64 * 2 ** 20);
  execFileSync('mkfs.ext4', ['-q', image]);
  mkdirSync(place);
  execFileSync('mount', ['-o', 'loop', image, place]);
  mounted.push(place);
  return place;
}

/** As components do that grow to the last byte. */
function fill(place: string): void {
  const file = openSync(join(place, 'component.data'), 'a');
  for (const bytes of [2 ** 20, 4096, 512]) {
    try {
      for (;;) writeSync(file, Buffer.alloc(bytes, 1));
    } catch (error) {
      expect((error as NodeJS.ErrnoException).code).toBe('ENOSPC');
    }
  }
  closeSync(file);
}

test.runIf(canMount).each(['has run there before', 'is new there'])(
  'a VM that %s is started where the device is full',
  async (which) => {
    const place = mountImage();
    const runDir = join(place, 'run');
    const driver = await driverOf(monitor('reply({})'), { runDir });
    if (which === 'has run there before') await (await driver.start(launch)).kill();
    await refillReservedSpace(runDir);
    for (let times = 0; times < 3; times += 1) {
      fill(place);
      const guest = await driver.start(launch);
      expect(guest.state).toBe('running');
      await guest.kill();
    }
  },
);
