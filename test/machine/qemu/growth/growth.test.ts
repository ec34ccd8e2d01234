// vCPUs and memory that are added to a real guest.
// @longRun

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { newHardware } from '../../../../src/model/vm/hardware.ts';
import { runFiles } from '../../../../src/qemu/run-files.ts';
import { patience } from '../../../support/guest-conformance.ts';
import { migrate, twoHosts } from '../../../support/guest-migration.ts';
import { bootImages, kernel, launchOf, needGuestImage } from '../../../support/guests.ts';
import { qemuDriver } from '../hardware-support.ts';
import { tempFolder, until } from '../support.ts';

const MiB = 2 ** 20;

function bootImage() {
  needGuestImage();
  const [root, initrd] = [tempFolder(), join(tempFolder(), 'initrd')];
  execFileSync('cc', ['-static', '-o', join(root, 'init'), join(import.meta.dirname, 'init.c')]);
  const cpio = join(import.meta.dirname, '../../../../guest/cpio.mjs');
  execFileSync(process.execPath, [cpio, initrd, `init=${join(root, 'init')}`]);
  const { append } = bootImages.counter;
  return { kernel, initrd, append: `${append} memhp_default_state=online` };
}

test('a guest uses what it gets, also after a migration', { timeout: patience }, async () => {
  const counter = bootImage();
  const [one, two] = await twoHosts((options: { runDir: string }) =>
    qemuDriver({ ...options, bootImages: { counter } }),
  );
  const launch = launchOf(null, {
    cpus: 2,
    memoryBytes: 128 * MiB,
    hardware: newHardware('pc-q35-7.2', 'qemu64', { disks: [], nics: [] }),
    settings: {
      maxCpus: 6,
      maxMemoryBytes: 512 * MiB,
      topology: { sockets: 1, cores: 2, threads: 1 },
    },
  });
  const output = ({ runDir }: { runDir: string }) =>
    readFileSync(runFiles(runDir, launch.vm).serialLog, 'utf8');
  const rounds = (host: { runDir: string }) =>
    output(host).match(/cpu \d+: \d+ pages wrong/g) ?? [];
  const guest = await one.driver.start(launch);
  const [, cpu] = await until(() => /waiting for cpu (\d)/.exec(output(one)));
  const isDebian12 = readFileSync(join(kernel, '../VERSION'), 'utf8').includes('linux-image-6.1.');
  if (isDebian12) expect(cpu).toBe('3');
  await expect(guest.devices?.grow({ cpus: 2, memoryBytes: 200 * MiB })).rejects.toThrow(
    'multiples of 128MiB',
  );
  // QEMU refuses this one, when its backend exists already.
  await expect(guest.devices?.grow({ cpus: 2, memoryBytes: 1024 * MiB })).rejects.toMatchObject({
    code: 'guest-failed',
  });
  for (const size of [256, 384]) await guest.devices?.grow({ cpus: 4, memoryBytes: size * MiB });
  await until(() => rounds(one).length > 0);

  const there = await migrate(guest, one, two, launch);
  await until(() => rounds(two).length > 1);
  expect(new Set(rounds(two))).toEqual(new Set([`cpu ${cpu}: 0 pages wrong`]));
  const largest = { cpus: 6, memoryBytes: 512 * MiB };
  await there.guest.devices?.grow(largest);
  expect(await there.guest.devices?.size()).toEqual(largest);
});
